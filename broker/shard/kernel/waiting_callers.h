// The HTTP callers that wait for a reply or a receipt, by the keys of what they wait for.
//
// Purpose: many callers share one reply topic, and each reply is for one of them. This table finds
// that caller without asking the others. Invariant: Find() names every caller that would accept the
// message. It may name others, since each caller judges what it is given. Thread: confined to the
// shard. Limits: one request a connection. A message costs a look-up for each distinct field that
// the filter's callers match by.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "broker/shard/kernel/caller_transport.h"
#include "broker/shard/kernel/connection.h"

namespace skein::shard {

class WaitingCallers {
 public:
  // `steps` is Env::steps, which pays for parsing.
  explicit WaitingCallers(uint64_t* steps) : steps_(*steps) {}

  // filter: as in the subscription table.
  void Add(ConnectionSlot caller, std::string_view filter, std::span<const ReplyKey> keys);
  void Forget(ConnectionSlot caller);

  // Appends the callers that may wait for the message on this filter. Each is named once.
  void Find(std::string_view filter, const mqtt::MessagePtr& message, const rules::Formats& formats,
            std::vector<ConnectionSlot>* callers);
  // Calls use() with the parsed message. It is parsed once for Find() and all of its receivers.
  void WithParsed(const mqtt::MessagePtr& message, absl::FunctionRef<void(ParsedMessage*)> use);

 private:
  using Field = std::pair<ReplyKey::Kind, std::string>;
  using Waiter = std::pair<size_t, ConnectionSlot>;  // the hash of the value, and the caller
  struct Wait {
    std::string filter;
    Field field;
    size_t hash = 0;
  };

  uint64_t& steps_;
  absl::flat_hash_map<std::string, std::map<Field, std::set<Waiter>>> by_filter_;
  absl::flat_hash_map<ConnectionSlot, std::vector<Wait>> by_caller_;
  std::optional<ParsedMessage> last_;
};

}  // namespace skein::shard

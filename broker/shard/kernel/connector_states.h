// The reported states of the connectors whose sessions are on this shard.
//
// Purpose: to the shard a connector is a connected client, also while its target is down. Explain
// and traces ask here, so that they do not call such a message delivered. Each connector reports
// twice a second. Owner and thread: Tracing, confined to the shard. Limits: one report a
// connector, forgotten after kValidMs; kMaxDeadLetters marks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "broker/base/types.h"

namespace skein::shard {

struct ConnectorReport {
  std::string state;        // as the admin API names it
  bool holds_back = false;  // messages do not reach the target now
  std::string error = {};   // the reason, if one is known
  bool untried = false;     // only a message can show whether the target works
  bool operator==(const ConnectorReport&) const = default;
};

class ConnectorStates {
 public:
  static constexpr TimeMs kValidMs = 30'000;
  static constexpr size_t kMaxDeadLetters = 65'536;

  // client_id: of the connector's queue. Returns whether the report differs from the one before.
  bool Set(const std::string& client_id, const ConnectorReport& report, TimeMs now) {
    std::erase_if(reports_, [now](const auto& each) { return each.second.valid_until <= now; });
    Dated& known = reports_[client_id];
    known.valid_until = now + kValidMs;
    return std::exchange(known.report, report) != report;
  }
  // Returns null if the client id is not that of a connector that reports.
  const ConnectorReport* Find(const std::string& client_id, TimeMs now) const {
    const auto found = reports_.find(client_id);
    return found == reports_.end() || found->second.valid_until <= now ? nullptr
                                                                       : &found->second.report;
  }

  // While a trace is on: a delivery, by Session::token() and sequence, has become a dead letter.
  // The acknowledgement that follows does not mean that the target has the message.
  void MarkDeadLetter(uint64_t session, uint64_t sequence) {
    if (dead_letters_.size() >= kMaxDeadLetters) dead_letters_.clear();
    dead_letters_.emplace(session, sequence);
  }
  bool TakeDeadLetterMark(uint64_t session, uint64_t sequence) {
    return dead_letters_.erase({session, sequence}) > 0;
  }

 private:
  struct Dated {
    ConnectorReport report;
    TimeMs valid_until = 0;
  };

  std::map<std::string, Dated> reports_;
  std::set<std::pair<uint64_t, uint64_t>> dead_letters_;
};

}  // namespace skein::shard

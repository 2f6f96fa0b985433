// Which retained messages were removed, and when.
//
// Purpose: in a cluster a removal must win over an older message that another node still has,
// however long that node was offline; so no time ends it (docs/adr/0015). A single node needs
// only the latest removals, for its corrections. Owner: a retained store, under its lock; the sums
// are the store's. Limits: kMostBytes of memory; beyond, the oldest is forgotten, but those of the
// broker's own topics last.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "storage/log/retained_sums.h"

namespace skein::storage {

// The message without a payload that stands for a removal.
mqtt::MessagePtr RemovalOf(std::string_view key, TimeMs stamp);

class Tombstones {
 public:
  // For so long one counts in the digest. All nodes must agree on it.
  static constexpr TimeMs kComparedMs = TimeMs{24} * 3600 * 1000;
  static constexpr uint64_t kMostBytes = uint64_t{160} << 20;
  static constexpr uint64_t kEntryBytes = 110;  // beside its topic

  explicit Tombstones(RetainedSums* sums, uint64_t most_bytes = kMostBytes)
      : sums_(*sums), most_bytes_(most_bytes) {}

  // The next Set() forgets what is beyond it.
  void set_most_bytes(uint64_t bytes) { most_bytes_ = bytes; }

  std::optional<TimeMs> Find(std::string_view key) const {
    const auto found = stamps_.find(key);
    return found == stamps_.end() ? std::nullopt : std::optional(found->second);
  }
  // Returns the keys that had to be forgotten for it.
  std::vector<std::string> Set(std::string_view key, TimeMs stamp);
  void Erase(std::string_view key);
  // It would not be forgotten at once.
  bool WouldKeep(std::string_view key, TimeMs stamp) const;
  // Appends up to `limit` of those after *key, as messages without a payload, and advances *key.
  // Returns true if there are more.
  bool ReadAfter(std::string* key, size_t limit, std::vector<mqtt::MessagePtr>* out) const;
  uint64_t bytes() const { return bytes_; }
  size_t size() const { return stamps_.size(); }
  // The stamp of the youngest one that was forgotten; 0: none was.
  TimeMs forgotten_until() const { return forgotten_until_; }

 private:
  // Its place in the order of forgetting.
  using Rank = std::pair<TimeMs, std::string_view>;
  static Rank RankOf(std::string_view key, TimeMs stamp);

  // It is there from now on, or not any more.
  void Count(std::string_view key, TimeMs stamp);

  RetainedSums& sums_;
  uint64_t most_bytes_;
  std::map<std::string, TimeMs, std::less<>> stamps_;
  absl::btree_set<Rank> ranks_;  // the views are keys of stamps_
  uint64_t bytes_ = 0;
  TimeMs forgotten_until_ = 0;
};

}  // namespace skein::storage

// How much of one bound each user holds, counted exactly.
//
// Purpose: at a bound of the node the heavy users are refused, and the other users may use a
// reserve beyond it (docs/adr/0022). The rules for that are here, and a ledger for amounts whose
// every change is known. Anonymous clients count as one user. Thread: the ledger's owner guards it.
// Limits: one entry for each user who holds something.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/container/flat_hash_map.h"

namespace skein {

// The same on all shards of a node.
using UserKey = uint64_t;
inline UserKey KeyOfUser(std::string_view name) {
  return std::hash<std::string_view>()(name);
}

// An amount within a sixteenth of the largest one counts as equal to it.
inline bool IsAbout(uint64_t amount, uint64_t most) {
  return amount >= most - (most / 16);
}

// What users who are not heavy may hold beyond a bound, all together.
inline uint64_t ReserveOf(uint64_t bound) {
  return bound / 8;
}

// True if an amount is large enough to make its user heavy.
inline bool IsMuchOf(uint64_t amount, uint64_t bound) {
  return amount > 1 && amount >= bound / 8;
}

class UserLedger {
 public:
  void Add(UserKey user, uint64_t amount);
  // The user holds at least that amount.
  void Subtract(UserKey user, uint64_t amount);

  uint64_t total() const { return total_; }
  uint64_t of(UserKey user) const;

  bool HasHeavyUser(uint64_t bound);
  // Some user is heavy, and this one is not.
  bool Spares(UserKey user, uint64_t bound) {
    return HasHeavyUser(bound) && !IsAbout(of(user), of(largest_));
  }

 private:
  absl::flat_hash_map<UserKey, uint64_t> amounts_;
  uint64_t total_ = 0;
  // No user holds more than peak_, which largest_ has held. The users are searched again only when
  // largest_ has given up a sixteenth of that.
  UserKey largest_ = 0;
  uint64_t peak_ = 0;
};

}  // namespace skein

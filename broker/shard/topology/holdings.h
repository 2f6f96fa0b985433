// What each user holds of a node.
//
// Purpose: the account behind the bounds that the shards share: the quota of queues, memory,
// sessions and subscriptions. A shard weighs its part when a bound is near, and NodeQueues adds the
// parts up. Anonymous clients count as one user. Thread: values. Limits: Tally::kMostUsers.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "broker/base/user_ledger.h"

namespace skein::shard {

// The number of users that a shard reports for each measure.
inline constexpr size_t kUsersReported = 64;

// Bytes in some queues.
struct Holding {
  uint64_t bytes = 0;
  uint64_t largest = 0;       // of the queues that refuse, or can be cut
  uint64_t sent = 0;          // the part of `bytes` that was sent, and so cannot be cut
  uint64_t largest_sent = 0;  // in one queue

  void Add(const Holding& other) {
    bytes += other.bytes;
    largest = std::max(largest, other.largest);
    sent += other.sent;
    largest_sent = std::max(largest_sent, other.largest_sent);
  }
};

// The queues of one user, by what they do at the quota.
struct UserHolding {
  Holding dropping;
  Holding refusing;

  uint64_t bytes() const { return dropping.bytes + refusing.bytes; }
  void Add(const UserHolding& other) {
    dropping.Add(other.dropping);
    refusing.Add(other.refusing);
  }
};

// An amount for each user. Only the users with the largest amounts keep their entries.
class Tally {
 public:
  static constexpr size_t kMostUsers = 4'096;

  void Add(UserKey user, uint64_t amount);
  void Add(const Tally& other);
  // Forgets all but the kUsersReported largest.
  void Shorten();

  const absl::flat_hash_map<UserKey, uint64_t>& users() const { return users_; }
  // Of all users, also the forgotten ones.
  uint64_t total() const { return total_; }

 private:
  absl::flat_hash_map<UserKey, uint64_t> users_;
  uint64_t total_ = 0;
};

// What users share besides the queues' quota.
enum class Resource : uint8_t { kMemory, kSessions, kSubscriptions };
inline constexpr size_t kResources = 3;

struct Holdings {
  absl::flat_hash_map<UserKey, UserHolding> users;  // the users with queued bytes
  std::array<Tally, kResources> tallies;

  Tally& of(Resource resource) { return tallies.at(static_cast<size_t>(resource)); }
  const Tally& of(Resource resource) const { return tallies.at(static_cast<size_t>(resource)); }
  void Add(const Holdings& other);
  // Returns a copy with only the kUsersReported heaviest users of each measure.
  Holdings Shortened() const;
};

}  // namespace skein::shard

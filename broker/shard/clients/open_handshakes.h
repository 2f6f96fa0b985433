// The connections of a node that have not logged in yet, by age.
//
// Purpose: Limits::connect_timeout_ms is long, for slow devices. So a full listener displaces its
// oldest handshake, if that is kGraceMs old. Any shard may displace a connection; its own shard
// closes it. Owner: Listeners. Thread: any. Limits: an entry for each connection among a listener's
// max_handshakes, and for each displaced connection that is not yet closed.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "broker/base/mutex.h"
#include "broker/base/types.h"

namespace skein::shard::clients {

class OpenHandshakes {
 public:
  static constexpr TimeMs kGraceMs = 10'000;

  // Ordered by listener, then by age.
  struct Entry {
    uint16_t listener = 0;
    TimeMs accepted_at = 0;
    uint32_t shard = 0;
    uint32_t slot = 0;
    uint32_t generation = 0;

    auto operator<=>(const Entry&) const = default;
  };

  void Add(const Entry& entry) {
    MutexLock lock(mutex_);
    open_.insert(entry);
  }
  void Remove(const Entry& entry) {
    MutexLock lock(mutex_);
    open_.erase(entry);
  }

  // Displaces the listener's oldest handshake. Returns false if none is old enough.
  bool Displace(uint16_t listener, TimeMs now) {
    MutexLock lock(mutex_);
    const auto oldest = open_.lower_bound({.listener = listener});
    if (oldest == open_.end() || oldest->listener != listener ||
        now - oldest->accepted_at < kGraceMs)
      return false;
    displaced_[oldest->shard].push_back(*oldest);
    open_.erase(oldest);
    return true;
  }

  // Returns the connections that the shard has to close, unless they have logged in or ended.
  std::vector<Entry> TakeDisplaced(uint32_t shard) {
    MutexLock lock(mutex_);
    return std::exchange(displaced_[shard], {});
  }

 private:
  Mutex mutex_;
  std::set<Entry> open_ ABSL_GUARDED_BY(mutex_);
  std::map<uint32_t, std::vector<Entry>> displaced_ ABSL_GUARDED_BY(mutex_);  // by shard
};

}  // namespace skein::shard::clients

// Which nodes have a disk that is much slower than their peers' disks.
//
// Purpose: such a node stays ready, but acknowledgements everywhere wait for its copies. The alert
// SkeinMQDiskSlowerThanPeers has the same thresholds. Thread: any. Limits: kSamples samples.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "broker/admin/operations/cluster.h"
#include "broker/base/mutex.h"

namespace skein::admin {

// How long this node's syncs have taken lately.
class SyncTimes {
 public:
  static constexpr size_t kSamples = 60;
  static constexpr size_t kLeastBusySamples = 5;

  // Call once a second, with the totals since the start.
  void Add(uint64_t syncs, uint64_t micros);
  // Returns the median over the seconds with a sync, so that one stall does not count. Returns
  // nullopt if the disk was nearly idle.
  std::optional<uint64_t> TypicalMicros();

 private:
  struct Totals {
    uint64_t syncs = 0;
    uint64_t micros = 0;
  };

  Mutex mutex_;
  std::deque<Totals> samples_ ABSL_GUARDED_BY(mutex_);
};

// Sets ops::Member::slow_disk by the members' sync_micros.
void MarkSlowDisks(std::vector<ops::Member>* members);

}  // namespace skein::admin

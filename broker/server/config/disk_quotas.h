// The default quotas of queues, connectors and the outbox, as parts of the disk.
//
// Purpose: together with retained messages they take three quarters of the disk, copies of other
// nodes' partitions included. The rest is for compaction, logs and the reserve. So a full queue
// refuses its own topics before a full disk refuses all. Thread: pure.
#pragma once

#include <cstdint>

#include "broker/base/limits.h"

namespace skein::config {

struct Disk {
  uint64_t bytes = 0;  // 0: not known
  uint32_t copies = 1;
  // A release with fixed quotas has made the data directory. No quota falls below those.
  bool had_fixed_quotas = false;
};

// Sets those limits that the configuration leaves open.
void DeriveQuotas(const Disk& disk, Limits* limits);

}  // namespace skein::config

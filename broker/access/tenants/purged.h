// What one pass of a tenant's deletion has done on a shard or a node. Thread: a value.
#pragma once

#include <cstdint>
#include <vector>

namespace skein::tenants {

struct Purged {
  uint64_t found = 0;             // things that were removed, or are still under way
  std::vector<uint32_t> covered;  // the partitions that were served there during the whole pass
  uint32_t partitions = 0;        // of the cluster
};

}  // namespace skein::tenants

// Which nodes should have a partition.
//
// Purpose: ranks nodes by rendezvous hashing, the same for everybody, each zone in turn and within
// that each machine: the first ones should have a copy, the first of these that can serve should
// own it. Thread: pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "broker/shard/replication/partition_row.h"

namespace skein::cluster {

struct Candidate {
  std::string node;
  shard::NodeNumber number = 0;
  bool lives = false;
  bool serves = false;  // it can own partitions now
  std::string zone = {};
  std::string machine = {};
  uint32_t shards = 0;  // 0: not known
  bool operator==(const Candidate&) const = default;
};

// The owner-to-be comes first. Nobody: none of them can own it. There are more than `copies`
// where it takes more to have `min_copies` that live. first: nodes that rank before all others.
std::vector<shard::NodeNumber> Wanted(uint32_t partition, const std::vector<Candidate>& candidates,
                                      size_t copies, size_t min_copies,
                                      const std::vector<shard::NodeNumber>& first = {});

}  // namespace skein::cluster

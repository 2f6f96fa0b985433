// The partition table as the shards hear it, and what it says of this node.
//
// Purpose: adds to each row of the cluster's state which nodes should have it, passes on the rows
// that have changed, and counts. Thread: confined; no I/O and no clock.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "cluster/coordinator/cluster_state.h"

namespace skein::cluster {

// How a partition stands in the cluster's state.
enum class PartitionHealth : uint8_t {
  kUnassigned,  // the cluster forms
  kOrphaned,    // every in-sync store is gone: the newest older copy is being looked for
  kOffline,     // no in-sync copy is on a member
  kStarved,     // fewer are than cluster.min_copies
  kAtRisk,      // fewer are than cluster.copies
  kReplicated,
};
PartitionHealth HealthOf(const replication::Row& row, const ClusterState& state,
                         const CopyPolicy& policy);

class RowFeed {
 public:
  struct Counts {
    size_t owned = 0;
    size_t moving = 0;    // of these, another node should own
    size_t takeable = 0;  // of these, another member has in sync
    size_t awaited = 0;   // this node should have a copy, and a member owns the partition
    size_t needed = 0;    // offline, and this node has an in-sync copy
    size_t unassigned = 0;
    // Of the partitions that are served with too few copies: how many no node is left for, and how
    // many each node should have and has not, or has while it is offline.
    size_t unplaced = 0;
    std::map<shard::NodeNumber, size_t> lacking;
    // Of the active nodes that are getting a copy which a partition lacks, the highest.
    std::optional<shard::NodeNumber> restorer;
    TimeMs at_risk_since = 0;  // milliseconds since 1970; 0: all have their copies
  };

  RowFeed(shard::NodeNumber self, const CopyPolicy& policy) : self_(self), policy_(policy) {}

  // Returns the rows that differ from those of the last call. wall: milliseconds since 1970.
  std::vector<shard::PlacedRow> Update(const ClusterState& state, TimeMs wall);
  const Counts& counts() const { return counts_; }

 private:
  // Who should have each partition.
  struct Ranking {
    // True: the nodes have changed.
    bool Update(const ClusterState& state, const CopyPolicy& policy, TimeMs wall);

    std::vector<Candidate> candidates;
    std::vector<std::vector<shard::NodeNumber>> wanted;  // follows from these
  };

  void Count(const ClusterState& state, TimeMs wall);

  shard::NodeNumber self_;
  CopyPolicy policy_;
  uint64_t version_ = 0;
  Ranking today_;
  Ranking whole_;  // if all nodes that may come back were active
  std::vector<shard::PlacedRow> rows_;
  Counts counts_;
};

}  // namespace skein::cluster

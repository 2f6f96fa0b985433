// Turns the cluster's state into partition table updates for the shards.
//
// Purpose: adds to each row of the cluster's state the nodes that should hold the partition, and
// passes on the rows that have changed. Also counts this node's partitions and the missing copies.
// Thread: confined; no I/O and no clock.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "cluster/coordinator/placement.h"

namespace skein::cluster {

class RowFeed {
 public:
  struct Counts {
    size_t owned = 0;
    size_t moving = 0;    // owned here, but another node should own them
    size_t takeable = 0;  // owned here, and another member has an in-sync copy
    size_t awaited = 0;   // this node should have a copy, and a member owns the partition
    size_t needed = 0;    // offline, and this node has an in-sync copy
    size_t unassigned = 0;
    // Both count partitions that are served with too few copies. `unplaced`: no node is available
    // for another copy. `lacking`, by node: the node should have a copy, but has none or is
    // offline.
    size_t unplaced = 0;
    std::map<shard::NodeNumber, size_t> lacking;
    // The highest-numbered active node that is receiving a missing copy.
    std::optional<shard::NodeNumber> restorer;
    TimeMs at_risk_since = 0;  // milliseconds since 1970; 0: all partitions have their copies
    // Of all nodes: the partitions whose owner, or whose in-sync set, is not the wanted one.
    size_t to_move = 0;
    size_t to_copy = 0;
    std::vector<shard::NodeNumber> retired;  // nodes that have no copy, and are to get none
  };

  RowFeed(shard::NodeNumber self, const CopyPolicy& policy) : self_(self), policy_(policy) {}

  // Returns the rows that differ from those of the last call. wall: milliseconds since 1970.
  std::vector<shard::PlacedRow> Update(const ClusterState& state, TimeMs wall);
  const Counts& counts() const { return counts_; }
  const CopyPolicy& policy() const { return policy_; }
  // Needs an Update().
  const std::vector<shard::NodeNumber>& WantedOf(session::PartitionId partition) const {
    return today_.wanted[partition];
  }

 private:
  // Who should have each partition.
  struct Ranking {
    // True: the nodes or the number of copies have changed.
    bool Update(const ClusterState& state, const CopyPolicy& policy, TimeMs wall);

    std::vector<Candidate> candidates;
    size_t copies = 0;
    Deal stored;
    Deal deal;             // computed from those three
    uint64_t version = 0;  // of the state
    Deal wanted;
  };

  void Count(const ClusterState& state, TimeMs wall);
  void CountUnsettled(const ClusterState& state);

  shard::NodeNumber self_;
  CopyPolicy policy_;
  uint64_t version_ = 0;
  Ranking today_;
  Ranking whole_;  // the ranking if all nodes that may come back were active
  std::vector<shard::PlacedRow> rows_;
  Counts counts_;
};

}  // namespace skein::cluster

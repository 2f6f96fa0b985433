// Why partitions have fewer copies than cluster.copies, in words for an operator.
//
// Purpose: remembers the snapshot transfers that this node's shards have given up, until they
// succeed or are no longer needed. Other missing copies are explained from the cluster's state.
// Thread: confined; no I/O and no clock. Limits: a node reports only one failed transfer, that of
// the lowest partition.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/coordinator/row_feed.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

class MissingCopies {
 public:
  MissingCopies(shard::NodeNumber self, const CopyPolicy& policy) : self_(self), policy_(policy) {}

  void OnGivenUp(session::PartitionId partition, shard::NodeNumber to, std::string why) {
    given_up_[partition] = {to, std::move(why)};
  }
  // Forgets the snapshots that are no longer needed.
  void Update(const ClusterState& state, const RowFeed::Counts& counts);

  // For NodeReport::copy_problem.
  std::string Problem(const ClusterState& state) const;
  // One sentence for each cause, in the whole cluster.
  std::vector<std::string> Explain(const ClusterState& state, const RowFeed::Counts& counts,
                                   const std::vector<PeerLink>& links, TimeMs wall) const;

 private:
  struct GivenUp {
    shard::NodeNumber to = shard::kNoNode;
    std::string why;
  };

  const shard::NodeNumber self_;
  const CopyPolicy policy_;
  std::map<session::PartitionId, GivenUp> given_up_;
};

}  // namespace skein::cluster

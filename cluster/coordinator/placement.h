// Which nodes should have each partition, by the cluster's state.
//
// Purpose: the state has a deal, which changes only when a node is added, is removed or runs
// elsewhere (docs/adr/0055). Thread: pure.
#pragma once

#include "cluster/coordinator/cluster_state.h"

namespace skein::cluster {

// Returns the policy of a node that joins `state`. Without cluster.copies it takes the cluster's
// number, which is kDefaultCopies in a new cluster.
CopyPolicy ChooseCopies(CopyPolicy configured, const ClusterState& state);
// Returns true if a node without copies may be taken from the state. A failed node stays while the
// cluster has none in its place, so that its copies count as missing.
bool MayForget(const NodeEntry& node, const ClusterState& state, const CopyPolicy& policy,
               TimeMs now);

// Returns the deal for the state's nodes, which takes some milliseconds unless it is the stored
// one.
Deal DealOf(const ClusterState& state, const CopyPolicy& policy, TimeMs now);
// Makes that deal the stored one, from which the next one is derived.
void StoreDeal(const CopyPolicy& policy, TimeMs now, ClusterState* state);

// Who should have each partition while some nodes of the deal do not serve, see shard::PlacedRow.
Deal WantedBy(const ClusterState& state, const CopyPolicy& policy, TimeMs now, const Deal& deal);
inline Deal WantedBy(const ClusterState& state, const CopyPolicy& policy, TimeMs now) {
  return WantedBy(state, policy, now, DealOf(state, policy, now));
}

}  // namespace skein::cluster

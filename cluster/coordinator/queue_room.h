// Whether the queues of a cluster fit into the quotas of the nodes that stay.
//
// Purpose: the check before a node leaves permanently (docs/adr/0039). Thread: pure. Limits: it
// compares sums, so one node may still get more than its quota.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

// A member that is not linked, or of an older release, has a quota of 0.
struct MemberLoad : QueueLoad {
  bool leaves = false;  // the member is draining already
};
using QueueLoads = std::map<std::string, MemberLoad>;  // by node

QueueLoads LoadsOf(const ClusterState& state, const std::vector<PeerLink>& links,
                   shard::NodeNumber self, const QueueLoad& own);

// Returns FailedPrecondition if the queues do not fit. Returns OK if the quota of a node that stays
// is not known.
absl::Status CheckQueuesFit(const QueueLoads& loads,
                            absl::FunctionRef<bool(const std::string& node)> stays);

}  // namespace skein::cluster

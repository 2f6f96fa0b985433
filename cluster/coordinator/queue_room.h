// Whether the queues of a cluster fit into the quotas of the nodes that stay.
//
// Purpose: the check before a node leaves permanently (docs/adr/0022). It gives each partition to
// its next owner, and compares each node's sum with its quota. Thread: pure. Limits: a node reports
// only its largest partitions; the rest of its bytes counts as spread evenly over its other ones.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

// By member. A member that is not linked has a quota of 0.
using QueueLoads = std::map<std::string, QueueLoad>;

QueueLoads LoadsOf(const ClusterState& state, const std::vector<PeerLink>& links,
                   shard::NodeNumber self, const QueueLoad& own);

struct QueueExcess {
  uint64_t bytes = 0;  // that would move to a node which has no room for them; 0: the queues fit
  std::string text;    // names those nodes and the remedy
};

// Draining members leave, whatever `stays` says. A node whose quota is not known has room for all.
QueueExcess FindQueueExcess(const ClusterState& state, const QueueLoads& loads,
                            absl::FunctionRef<bool(const std::string& node)> stays);

}  // namespace skein::cluster

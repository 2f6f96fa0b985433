// Whether the cluster has settled: all moves and copies are done, and every node knows it.
//
// Purpose: each node lists what it waits for, and the node that was asked compares the other
// nodes' answers with its own view. The cluster has settled when both lists are empty. A member
// that is retired is not waited for. Thread: pure.
#pragma once

#include <map>
#include <string>

#include "broker/admin/operations/cluster.h"

namespace skein::admin {

using PeerView = ops::GetCluster::Part;
// Of the nodes that have answered, by name.
using PeerViews = std::map<std::string, PeerView>;

// What this node waits for, by its view of the cluster's state.
ops::Texts WhyUnsettled(const ops::Cluster& status);

// What the other members wait for.
ops::Texts WhyPeersUnsettled(const ops::Cluster& status, const PeerViews& peers);

}  // namespace skein::admin

// This node's view of the cluster, with what the other nodes say of themselves.
//
// Purpose: the one answer to "has the cluster settled", with each node's sockets. The other nodes
// are not asked while one is known to be missing, so a known fault delays no answer. Thread: any
// that may wait for the shards and the peers.
#pragma once

#include <string>

#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/settling.h"
#include "broker/admin/peers.h"

namespace skein::admin {

struct ClusterSurvey {
  ops::Cluster status;  // with `ready`, `settled` and `unsettled`
  PeerViews peers = {};
};

// For another node, which asks the others itself. view: from Node::Cluster().
ClusterSurvey SurveyNode(ops::Cluster view, Node* node);
// peers: may be null.
ClusterSurvey SurveyCluster(ops::Cluster view, Node* node, Peers* peers, int patience_ms);

// Returns the node that rebalances the cluster: the first by name that is not retired.
std::string RebalanceLeader(const ops::Cluster& status);

}  // namespace skein::admin

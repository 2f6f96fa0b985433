// Whether the cluster has settled: all moves and copies are done, and every node knows it.
//
// Purpose: each node lists what it waits for, and the node that was asked compares the other
// nodes' answers with its own view. The cluster has settled when both lists are empty. A member
// that is ClusterMember::retired is not waited for. Thread: pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/cluster/node.h"

namespace skein::admin {

// What another node says of itself.
struct PeerProgress {
  bool ready = false;
  size_t at_risk = 0;
  uint32_t cluster_version = kFirstClusterVersion;
  std::map<std::string, size_t> partitions;  // by the members that it is linked with
  // Releases up to e8d8298 tell none of these.
  std::optional<uint64_t> state_version;
  std::vector<std::string> unsettled;
  std::optional<uint64_t> sockets = {};
  std::optional<uint64_t> sync_micros = {};
  RebalanceStatus rebalance = {};

  std::string version = {};
  config::Digests settings = {};
};

// What this node waits for, by its view of the cluster's state.
std::vector<std::string> WhyUnsettled(const ClusterStatus& status, bool ready);

// What the other members wait for. peers: those that have answered, by name.
std::vector<std::string> WhyPeersUnsettled(const ClusterStatus& status,
                                           const std::map<std::string, PeerProgress>& peers);

}  // namespace skein::admin

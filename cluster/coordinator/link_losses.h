// Which node is to blame for links that lose packets, or are clogged.
//
// Purpose: puts together what both ends of each link say (LossMeter, ClogMeter), for the links
// between members and those of this node. A node is blamed only if the links among the others are
// sound: when the whole network is bad, no eviction helps. Thread: a value; no I/O and no clock.
// Source of the rules: docs/adr/0026.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/coordinator/cluster_state.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

class LinkLosses {
 public:
  // state: outlives this.
  LinkLosses(shard::NodeNumber self, const std::vector<PeerLink>& links, const ClusterState& state);

  // The evidence against the worst link that the node is not an end of.
  int Without(shard::NodeNumber node) const;
  // The node without which no link would be lossy; of two, the one that leaves less
  // evidence behind, then the higher number. kNoNode: there is none, or no link is proved lossy.
  shard::NodeNumber FindCulprit() const;
  // While one link alone is clogged, either end may be the cause, and idle links do not tell which.
  // Returns the members to which the node has to send padding.
  std::vector<shard::NodeNumber> FindPeersToProbe(shard::NodeNumber node) const;
  // Says which links of the node are in doubt; empty: none is, or others are as well.
  std::string Describe(shard::NodeNumber node) const;

 private:
  using Ends = std::pair<shard::NodeNumber, shard::NodeNumber>;  // the lower number first

  void AddClogs();

  const ClusterState& state_;
  std::map<Ends, int> evidence_;  // above 0
  std::map<Ends, Clog> clogs_;    // the worse of the two directions; none is kNone
};

}  // namespace skein::cluster

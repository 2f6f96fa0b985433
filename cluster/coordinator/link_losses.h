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
  using Ends = std::pair<shard::NodeNumber, shard::NodeNumber>;  // the lower number first

  // `state` must outlive this object. silent: the links between members that carry nothing.
  LinkLosses(shard::NodeNumber self, const std::vector<PeerLink>& links, const ClusterState& state,
             const std::vector<Ends>& silent);

  // Returns the highest evidence of loss among the links that do not involve `node`.
  int Without(shard::NodeNumber node) const;
  // Returns the node without which no link would be lossy. If both ends of a link qualify, picks
  // the one whose removal leaves less evidence of loss, and in a tie the higher number. Returns
  // kNoNode if no node qualifies, or no link is proved lossy.
  shard::NodeNumber FindCulprit() const;
  // While one link alone is clogged, either end may be the cause, and idle links do not tell which.
  // Returns the members to which the node has to send padding.
  std::vector<shard::NodeNumber> FindPeersToProbe(shard::NodeNumber node) const;
  // Describes the node's suspect links. Returns an empty string if it has none, or if links between
  // other nodes are suspect too.
  std::string Describe(shard::NodeNumber node) const;

 private:
  void AddClogs();

  const ClusterState& state_;
  std::map<Ends, int> evidence_;  // only links with evidence above 0
  std::map<Ends, Clog> clogs_;    // the worse of the two directions; never kNone
};

}  // namespace skein::cluster

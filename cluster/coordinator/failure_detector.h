// Which nodes have failed, as one node can tell.
//
// Purpose: a node that hears at least half of the cluster counts out a peer that neither it nor any
// of these hears. A node that hears fewer, or is not counted itself, may be the one that is cut
// off: it marks the peer as suspected in the cluster's state, which a peer that is alive takes
// back. So a node that is cut off never removes the others, and the last one left does not wait for
// the dead. Thread: confined; no I/O and no clock. Source of the rules: docs/adr/0016.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "cluster/coordinator/cluster_state.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

class FailureDetector {
 public:
  static constexpr TimeMs kSilentMs = 3'000;
  // For a peer to answer a suspicion; it reads the state each second.
  static constexpr TimeMs kSuspectedMs = 5'000;

  explicit FailureDetector(shard::NodeNumber self) : self_(self) {}

  // What the links say at `now`, by a clock that is never set; all other functions are as of then.
  void Observe(std::vector<PeerLink> links, TimeMs now);
  // The store does not answer, so no suspicion could be answered either.
  void OnStoreSilent();
  // Counts out, suspects, and answers a suspicion of this node. wall: milliseconds since 1970.
  void Judge(TimeMs wall, ClusterState* state);

  // Down and never heard if the node is not known.
  const PeerLink& LinkTo(shard::NodeNumber node) const;
  // Of the peers that are counted:
  bool LinkedWithAll(const ClusterState& state) const;
  // Some may be alive, and there is a link to none.
  bool IsCutOff(const ClusterState& state) const;
  // Since then each was heard, or its port is closed.
  TimeMs HeardFromAll(const ClusterState& state) const;

 private:
  // What the state has shown of a peer.
  struct Watch {
    uint64_t life = 0;
    uint64_t suspected = 0;
    TimeMs alive_at = 0;  // it joined, started, or answered a suspicion
    TimeMs suspected_at = kNever;
  };

  std::vector<const PeerLink*> CountedPeers(const ClusterState& state) const;
  const Watch& Update(const NodeEntry& node);

  shard::NodeNumber self_;
  TimeMs now_ = 0;
  std::vector<PeerLink> links_;
  std::map<shard::NodeNumber, Watch> watches_;  // of counted peers
};

}  // namespace skein::cluster

// Which nodes have failed, as one node can tell, and whether this node has to give way.
//
// Purpose: a member that hears a majority evicts a peer that none of these nodes hears. Without a
// majority it may be the one that is cut off: it marks the peer as suspected in the cluster's
// state, and evicts only a peer for which nobody answers there. Of two members that are alive and
// stay unlinked, one steps aside. Thread: confined; no I/O and no clock. Source of the rules:
// docs/adr/0026.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/link_losses.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

class FailureDetector {
 public:
  // A link that lasts for so long has ended its last interruption.
  static constexpr TimeMs kStableMs = 2'000;

  // evict_ms: cluster.evict_after. A suspect has as long again to answer.
  FailureDetector(shard::NodeNumber self, TimeMs evict_ms) : self_(self), evict_ms_(evict_ms) {}

  // What the links say at `now`, by a clock that is never set; all other functions are as of then.
  void Observe(std::vector<PeerLink> links, TimeMs now);
  // The store does not answer, so no suspicion could be answered either.
  void OnStoreSilent();
  // A partition of this node has waited so long for the peer's copy.
  void OnLag(shard::NodeNumber node, TimeMs ms) { lags_[node] = {ms, now_}; }

  // Evicts, suspects, and answers suspicions. wall: milliseconds since 1970.
  void Judge(TimeMs wall, ClusterState* state);
  // After Judge(): why this member has to step aside for a peer; empty: it need not.
  std::string WhyYield(const ClusterState& state) const;
  // The evidence that a linked peer does not keep up as a copy; empty: there is none.
  std::string WhyLags(shard::NodeNumber node) const;
  // `state` must outlive the result.
  LinkLosses Losses(const ClusterState& state) const;

  const std::vector<PeerLink>& links() const { return links_; }
  // Down and never heard if the node is not known.
  const PeerLink& LinkTo(shard::NodeNumber node) const;
  // The link is up, and the peer has answered on it lately.
  bool Hears(const PeerLink& link) const;
  // Of the peers that are members:
  // One that has not been linked for `for_ms`; null: all have.
  const NodeEntry* FindUnlinked(const ClusterState& state, TimeMs for_ms = 0) const;
  bool HearsAnyMember(const ClusterState& state) const { return !HeardMembers(state).empty(); }
  // There are some, and a link to none.
  bool IsCutOff(const ClusterState& state) const;
  // Those whose processes have ended, if this node hears a majority.
  std::vector<shard::NodeNumber> Ended(const ClusterState& state) const;
  // Each but these has answered a ping that was sent then or later.
  TimeMs ConfirmedByAll(const ClusterState& state) const;

 private:
  // What the state and the link have shown of a member.
  struct Watch {
    uint64_t life = 0;
    uint64_t suspected = 0;
    TimeMs alive_at = 0;     // it joined, started, or a suspicion was answered
    TimeMs answered_at = 0;  // the last of these
    TimeMs suspected_at = kNever;
    TimeMs unlinked_since = kNever;
  };
  struct Lag {
    TimeMs ms = 0;
    TimeMs at = 0;
  };
  using Links = std::vector<const PeerLink*>;

  Links MemberLinks(const ClusterState& state) const;
  Links HeardMembers(const ClusterState& state) const;
  bool HearsMajority(const ClusterState& state) const;
  const Watch& Update(const NodeEntry& node);
  // The evidence; empty: the node stays. witnesses: 0 without a majority.
  std::string WhyEvict(const NodeEntry& node, const Watch& watch, size_t witnesses) const;
  TimeMs SilenceOf(const PeerLink& link, const Watch& watch) const;
  // How much longer than its peer this node waits before it steps aside.
  TimeMs YieldDelay(const ClusterState& state, const std::vector<const NodeEntry*>& unlinked) const;

  shard::NodeNumber self_;
  TimeMs evict_ms_;
  TimeMs now_ = 0;
  TimeMs resumed_at_ = 0;  // after this process stood still
  std::vector<PeerLink> links_;
  std::map<shard::NodeNumber, Watch> watches_;  // of members
  std::map<shard::NodeNumber, Lag> lags_;
};

}  // namespace skein::cluster

// Whether a node is fit to be a member: its disk, and its clock compared with those of its peers.
//
// Purpose: a node judges its own fitness; Dispensable() says whether the cluster can do without an
// unfit node. Thread: confined; no I/O and no clock. Source of the rules: docs/adr/0026.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/coordinator/cluster_state.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

struct DiskHealth {
  TimeMs busy_ms = 0;  // the age of the oldest read or synced write under way; 0: there is none
  bool full = false;   // below storage.reserve_bytes, or a write has failed
};

class DiskJudge {
 public:
  static constexpr TimeMs kSlowWriteMs = 1'000;

  // patience_ms: for how long writes may be slow without a break.
  explicit DiskJudge(TimeMs patience_ms) : patience_ms_(patience_ms) {}

  // Call it several times a second.
  void Observe(const DiskHealth& health, TimeMs now);
  // The evidence that the disk is unfit; empty: there is none.
  const std::string& problem() const { return problem_; }
  // The disk may be about to become unfit: no peer should leave its copies to this node.
  bool ailing() const { return ailing_; }

 private:
  TimeMs patience_ms_;
  TimeMs observed_at_ = kNever;
  TimeMs resumed_at_ = -kNever / 2;  // when this process last resumed after a stall
  TimeMs slow_since_ = 0;
  TimeMs slow_at_ = -kNever / 2;  // when a slow write was last seen
  TimeMs sluggish_at_ = -kNever / 2;
  std::string problem_;
  bool ailing_ = false;
};

// The evidence that this node's clock is wrong; empty: there is none. In a tie between agreeing and
// disagreeing nodes, a serving node stays. A starting node loses the tie to a peer that is ready or
// whose clock is ahead, because timestamps from a clock that is ahead only make data expire late.
std::string ClockProblem(const std::vector<PeerLink>& links, const ClusterState& state,
                         bool serving);

// Whether at least half of the linked nodes, counting this one, disagree with this node's clock.
// Returns nullopt if no peer has reported its time.
std::optional<bool> IsClockDisputed(const std::vector<PeerLink>& links);

// Corrects the times at which nodes went offline. A node that steps aside writes that time by its
// own clock, which may be wrong. The time decides when the cluster replaces and forgets the node.
class AbsenceDates {
 public:
  void OnCommitted(const ClusterState& state);
  // Sets the offline time to `wall` for nodes that went offline since the last commit, if their
  // time is far from `wall`.
  void Correct(TimeMs wall, ClusterState* state) const;

 private:
  // The nodes that were offline at the last commit, with their incarnations (NodeEntry::life).
  // Nullopt: there was no commit yet.
  std::optional<std::set<std::pair<std::string, uint64_t>>> absent_;
};

// True if the cluster can do without the node. Each of its partitions must have another in-sync
// copy on a healthy member, and at least half of the nodes must remain healthy members. wall:
// milliseconds since 1970.
bool Dispensable(shard::NodeNumber node, const ClusterState& state,
                 const std::vector<PeerLink>& links, const CopyPolicy& policy, TimeMs wall);

}  // namespace skein::cluster

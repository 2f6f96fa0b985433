// Whether a node is fit to be a member: its disk, and its clock beside those of its peers.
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

  // Several times a second.
  void Observe(const DiskHealth& health, TimeMs now);
  // The evidence that the disk is unfit; empty: there is none.
  const std::string& problem() const { return problem_; }
  // The disk may be about to become unfit: no peer should leave its copies to this node.
  bool ailing() const { return ailing_; }

 private:
  TimeMs patience_ms_;
  TimeMs observed_at_ = kNever;
  TimeMs resumed_at_ = -kNever / 2;  // after this process stood still
  TimeMs slow_since_ = 0;
  TimeMs slow_at_ = -kNever / 2;  // a slow write was seen last
  TimeMs sluggish_at_ = -kNever / 2;
  std::string problem_;
  bool ailing_ = false;
};

inline constexpr TimeMs kMaxClockSkewMs = 60'000;

// The evidence that this node's clock is wrong; empty: there is none. When as many nodes agree with
// it as disagree, a node that serves stays. One that starts then yields to a peer that is ready, or
// whose clock is later: what a late clock dates only expires late.
std::string ClockProblem(const std::vector<PeerLink>& links, const ClusterState& state,
                         bool serving);

// Whether most linked nodes, this one included, disagree with its clock or are tied. None: no peer
// has told its time.
std::optional<bool> IsClockDisputed(const std::vector<PeerLink>& links);

// A node with a wrong clock dates its own absence, by which it is given up and forgotten.
class AbsenceDates {
 public:
  void OnCommitted(const ClusterState& state);
  // Dates anew the absences that have begun since, if their dates are far from `wall`.
  void Correct(TimeMs wall, ClusterState* state) const;

 private:
  // The nodes that were away at the last commit, with their lives; none: there was no commit yet.
  std::optional<std::set<std::pair<std::string, uint64_t>>> absent_;
};

// Each of the node's partitions has another in-sync copy on a healthy member, and the nodes that
// are offline or ailing stay a minority with it. wall: milliseconds since 1970.
bool Dispensable(shard::NodeNumber node, const ClusterState& state,
                 const std::vector<PeerLink>& links, const CopyPolicy& policy, TimeMs wall);

}  // namespace skein::cluster

#include "cluster/coordinator/fitness.h"

#include <algorithm>
#include <cstdlib>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

namespace skein::cluster {
namespace {

// A slow write shows only once it is kSlowWriteMs old, so a series of slow writes is observed with
// gaps.
constexpr TimeMs kRowGapMs = DiskJudge::kSlowWriteMs + 500;
// An unfit or ailing disk is probed each second; it has recovered after this long without a slow
// read or write.
constexpr TimeMs kRecoveryMs = 3'000;

struct ClockVotes {
  size_t agree = 1;
  std::vector<const PeerLink*> disagree;
};

ClockVotes CompareClocks(const std::vector<PeerLink>& links) {
  ClockVotes votes;
  for (const PeerLink& link : links) {
    if (!link.up || !link.clock_ahead_ms) continue;
    if (std::abs(*link.clock_ahead_ms) <= kMaxClockSkewMs) {
      ++votes.agree;
    } else {
      votes.disagree.push_back(&link);
    }
  }
  return votes;
}

}  // namespace

void DiskJudge::Observe(const DiskHealth& health, TimeMs now) {
  // A write that was under way while the process stood still says nothing about the disk.
  if (now - std::exchange(observed_at_, now) > kRowGapMs) resumed_at_ = now;
  const TimeMs busy_ms = std::min(health.busy_ms, now - resumed_at_);
  if (busy_ms >= kSlowWriteMs / 2) sluggish_at_ = now;
  if (busy_ms >= kSlowWriteMs) {
    if (now - slow_at_ > kRowGapMs) slow_since_ = now - busy_ms;
    slow_at_ = now;
  }
  ailing_ = health.full || now - sluggish_at_ < kRecoveryMs;
  if (health.full) {
    problem_ = "its disk is full (storage.reserve_bytes), or refuses writes";
  } else if (slow_at_ == now && now - slow_since_ >= patience_ms_) {
    problem_ = absl::StrCat("its disk has been slow or hung for ", now - slow_since_,
                            " ms; the read or write under way began ", busy_ms, " ms ago");
  } else if (now - slow_at_ >= kRecoveryMs) {
    problem_.clear();
  }
}

std::string ClockProblem(const std::vector<PeerLink>& links, const ClusterState& state,
                         bool serving) {
  const auto [agree, disagree] = CompareClocks(links);
  const bool wins_tie = serving || absl::c_none_of(disagree, [](const PeerLink* link) {
                          return link->report.ready || *link->clock_ahead_ms > 0;
                        });
  if (disagree.size() < agree || (disagree.size() == agree && wins_tie)) return {};
  const TimeMs ahead = *disagree.front()->clock_ahead_ms;
  return absl::StrCat("its clock is ", std::abs(ahead) / 1'000, " s ",
                      ahead > 0 ? "behind" : "ahead of", " that of ",
                      state.NameOf(disagree.front()->node), "; synchronize the clocks");
}

std::optional<bool> IsClockDisputed(const std::vector<PeerLink>& links) {
  const ClockVotes votes = CompareClocks(links);
  if (votes.agree + votes.disagree.size() == 1) return std::nullopt;
  return votes.disagree.size() >= votes.agree;
}

void AbsenceDates::OnCommitted(const ClusterState& state) {
  absent_.emplace();
  for (const auto& [name, node] : state.nodes) {
    if (!node.counted()) absent_->emplace(name, node.life);
  }
}

void AbsenceDates::Correct(TimeMs wall, ClusterState* state) const {
  if (!absent_) return;
  for (auto& [name, node] : state->nodes) {
    const bool news = !node.counted() && !absent_->contains({name, node.life});
    if (news && std::abs(node.since - wall) > kMaxClockSkewMs) node.since = wall;
  }
}

bool Dispensable(shard::NodeNumber node, const ClusterState& state,
                 const std::vector<PeerLink>& links, const CopyPolicy& policy, TimeMs wall) {
  std::set<shard::NodeNumber> healthy;
  size_t nodes = 0;
  for (const auto& [name, each] : state.nodes) {
    if (each.number == node || !policy.HasGivenUp(each, wall)) ++nodes;
    if (each.number != node && each.counted()) healthy.insert(each.number);
  }
  for (const PeerLink& link : links) {
    if (link.up && link.report.ailing) healthy.erase(link.node);
  }
  const auto is_it = [node](const replication::Copy& copy) { return copy.node == node; };
  const auto remains = [&](const replication::Copy& copy) { return healthy.contains(copy.node); };
  return 2 * healthy.size() >= nodes && absl::c_all_of(state.rows, [&](const RowEntry& entry) {
           return absl::c_none_of(entry.row.in_sync, is_it) ||
                  absl::c_any_of(entry.row.in_sync, remains);
         });
}

}  // namespace skein::cluster

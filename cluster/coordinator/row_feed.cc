#include "cluster/coordinator/row_feed.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace skein::cluster {

bool RowFeed::Ranking::Update(const ClusterState& state, const CopyPolicy& policy, TimeMs wall) {
  std::vector<Candidate> now = CandidatesOf(state, policy, wall);
  const bool changed = now != candidates || wanted.empty() || copies != policy.CopiesIn(state) ||
                       stored != state.deal;
  if (changed) {
    candidates = std::move(now);
    copies = policy.CopiesIn(state);
    stored = state.deal;
    deal = DealOf(state, policy, wall);
  }
  // The present owners count too.
  if (std::exchange(version, state.version) != state.version || changed)
    wanted = WantedBy(state, policy, wall, deal);
  return changed;
}

std::vector<shard::PlacedRow> RowFeed::Update(const ClusterState& state, TimeMs wall) {
  const bool same_nodes = !today_.Update(state, policy_, wall);
  if (std::exchange(version_, state.version) == state.version && same_nodes) return {};
  ClusterState whole = state;
  for (auto& [name, node] : whole.nodes) {
    if (!policy_.HasGivenUp(node, wall)) node.status = NodeStatus::kActive;
  }
  whole_.Update(whole, policy_, wall);
  std::vector<shard::PlacedRow> changed;
  const bool first = rows_.empty();
  rows_.resize(state.rows.size());
  for (uint32_t partition = 0; partition < state.rows.size(); ++partition) {
    const RowEntry& entry = state.rows[partition];
    const size_t living = state.LivingCopies(entry.row);
    const bool starved = living > 0 && living < policy_.min_copies;
    shard::PlacedRow& told = rows_[partition];
    const std::vector<shard::NodeNumber>& wanted = today_.wanted[partition];
    const std::vector<shard::NodeNumber>& homes = whole_.wanted[partition];
    const shard::NodeNumber home = homes.empty() ? shard::kNoNode : homes.front();
    if (!first && told.row == entry.row && told.wanted == wanted && told.starved == starved &&
        told.home == home)
      continue;
    told = {partition, entry.row, entry.since, wanted, starved, home};
    changed.push_back(told);
  }
  Count(state, wall);
  CountUnsettled(state);
  return changed;
}

void RowFeed::Count(const ClusterState& state, TimeMs wall) {
  const NodeEntry& own = *state.Find(self_);
  const TimeMs at_risk_before = std::exchange(counts_, {}).at_risk_since;
  const size_t due = policy_.DueCopies(state);
  TimeMs since = kNever;
  for (const shard::PlacedRow& placed : rows_) {
    const size_t living = state.LivingCopies(placed.row);
    const bool in_sync = placed.row.Has({self_, own.store});
    if (placed.row.owner == self_) {
      ++counts_.owned;
      counts_.moving += !placed.wanted.empty() && placed.wanted.front() != self_ ? 1 : 0;
      counts_.takeable += living > (own.counted() ? 1 : 0) ? 1 : 0;
    }
    const bool has_source = living > 0;
    counts_.awaited +=
        has_source && !in_sync && absl::c_linear_search(placed.wanted, self_) ? 1 : 0;
    counts_.needed += !has_source && in_sync ? 1 : 0;
    counts_.unassigned += placed.row.owner == shard::kNoNode && placed.row.epoch == 0 ? 1 : 0;
    if (living >= std::max(due, policy_.min_copies)) continue;
    since = std::min(since, wall);
    counts_.unplaced += has_source && placed.wanted.size() < due ? 1 : 0;
    // A node may have failed before this process began.
    for (const shard::NodeNumber number : placed.wanted) {
      const NodeEntry& node = *state.Find(number);
      if (!node.counted()) since = std::min(since, node.since);
      if (has_source && (!node.counted() || !placed.row.Has({number, node.store})))
        ++counts_.lacking[number];
      if (has_source && node.status == NodeStatus::kActive && !placed.row.Has({number, node.store}))
        counts_.restorer = std::max(counts_.restorer.value_or(0), number);
    }
  }
  if (since != kNever) counts_.at_risk_since = at_risk_before == 0 ? since : at_risk_before;
}

void RowFeed::CountUnsettled(const ClusterState& state) {
  for (const shard::PlacedRow& placed : rows_) {
    const auto is_wanted = [&placed](const replication::Copy& copy) {
      return absl::c_linear_search(placed.wanted, copy.node);
    };
    const bool copied = placed.row.in_sync.size() == placed.wanted.size() &&
                        absl::c_all_of(placed.row.in_sync, is_wanted);
    counts_.to_move += placed.wanted.empty() || placed.wanted.front() != placed.row.owner ? 1 : 0;
    counts_.to_copy += copied ? 0 : 1;
  }
  for (const auto& node : state.nodes) {
    const auto is_it = [&node](const Candidate& each) { return each.number == node.second.number; };
    if (absl::c_none_of(today_.candidates, is_it) && CopiesOf(node.first, state) == 0)
      counts_.retired.push_back(node.second.number);
  }
}

}  // namespace skein::cluster

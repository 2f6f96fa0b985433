#include "cluster/coordinator/missing_copies.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace skein::cluster {

void MissingCopies::Update(const ClusterState& state, const RowFeed::Counts& counts) {
  std::erase_if(given_up_, [&](const auto& each) {
    const replication::Row& row = state.rows[each.first].row;
    const NodeEntry* const to = state.Find(each.second.to);
    return row.owner != self_ || to == nullptr || !to->counted() ||
           to->status == NodeStatus::kDraining || row.Has({to->number, to->store}) ||
           (counts.at_risk_since == 0 && counts.moving == 0);
  });
}

std::string MissingCopies::Problem(const ClusterState& state) const {
  if (given_up_.empty()) return {};
  const auto& [partition, snapshot] = *given_up_.begin();
  return absl::StrCat(state.NameOf(self_), " has given up copying partition ", partition, " to ",
                      state.NameOf(snapshot.to), " and tries again: ", snapshot.why);
}

std::vector<std::string> MissingCopies::Explain(const ClusterState& state,
                                                const RowFeed::Counts& counts,
                                                const std::vector<PeerLink>& links,
                                                TimeMs wall) const {
  std::vector<std::string> causes;
  if (!given_up_.empty()) causes.push_back(Problem(state));
  for (const PeerLink& link : links) {
    if (link.up && !link.report.copy_problem.empty()) causes.push_back(link.report.copy_problem);
  }
  for (const auto& [number, partitions] : counts.lacking) {
    const NodeEntry* const node = state.Find(number);
    if (node == nullptr) continue;
    if (node->counted()) {
      causes.push_back(absl::StrCat(partitions, " partitions are being copied to ",
                                    state.NameOf(number), ", one after another"));
    } else {
      const TimeMs left = std::max<TimeMs>(node->since + policy_.replace_after_ms - wall, 0);
      causes.push_back(absl::StrCat(partitions, " partitions wait for ", state.NameOf(number),
                                    ", which is offline; other nodes get its copies in ",
                                    left / 1'000, " s (cluster.replace_after)"));
    }
  }
  if (counts.unplaced > 0) {
    causes.push_back(absl::StrCat(counts.unplaced, " partitions have no node for another copy; ",
                                  "cluster.copies needs ", policy_.DueCopies(state), " nodes"));
  }
  return causes;
}

}  // namespace skein::cluster

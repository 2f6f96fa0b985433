#include "cluster/coordinator/link_losses.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::cluster {

using shard::NodeNumber;

LinkLosses::LinkLosses(NodeNumber self, const std::vector<PeerLink>& links,
                       const ClusterState& state)
    : state_(state) {
  const auto counts = [&](NodeNumber node) {
    return node == self || (state.Find(node) != nullptr && state.Find(node)->counted());
  };
  const auto add = [&](NodeNumber from, NodeNumber to, int evidence) {
    if (evidence > 0 && from != to && counts(from) && counts(to))
      evidence_[std::minmax(from, to)] += evidence;
  };
  for (const PeerLink& link : links) {
    add(self, link.node, link.loss);
    for (const auto& [to, evidence] : link.losses)
      add(link.node, to, evidence);
  }
}

int LinkLosses::Without(NodeNumber node) const {
  int worst = 0;
  for (const auto& [ends, evidence] : evidence_) {
    if (ends.first != node && ends.second != node) worst = std::max(worst, evidence);
  }
  return worst;
}

NodeNumber LinkLosses::FindCulprit() const {
  for (const auto& [ends, evidence] : evidence_) {
    if (evidence < LossMeter::kProof) continue;
    const int left_by_lower = Without(ends.first);
    const int left_by_higher = Without(ends.second);
    if (std::min(left_by_lower, left_by_higher) >= LossMeter::kDoubt) break;
    return left_by_lower < left_by_higher ? ends.first : ends.second;
  }
  return shard::kNoNode;
}

std::string LinkLosses::Describe(NodeNumber node) const {
  if (Without(node) >= LossMeter::kDoubt) return {};
  std::vector<std::string> peers;
  for (const auto& [ends, evidence] : evidence_) {
    if (evidence >= LossMeter::kDoubt)
      peers.push_back(state_.NameOf(ends.first == node ? ends.second : ends.first));
  }
  if (peers.empty()) return {};
  return absl::StrCat("about a fifth or more of the packets between it and ",
                      absl::StrJoin(peers, ", "), " are lost");
}

}  // namespace skein::cluster

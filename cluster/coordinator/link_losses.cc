#include "cluster/coordinator/link_losses.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::cluster {

using shard::NodeNumber;

LinkLosses::LinkLosses(NodeNumber self, const std::vector<PeerLink>& links,
                       const ClusterState& state, const std::vector<Ends>& silent)
    : state_(state) {
  const auto counts = [&](NodeNumber node) {
    return node == self || (state.Find(node) != nullptr && state.Find(node)->counted());
  };
  const auto add = [&](NodeNumber from, NodeNumber to, int evidence) {
    if (evidence > 0 && from != to && counts(from) && counts(to))
      evidence_[std::minmax(from, to)] += evidence;
  };
  const auto add_clog = [&](NodeNumber from, NodeNumber to, Clog clog) {
    if (clog == Clog::kNone || from == to || !counts(from) || !counts(to)) return;
    Clog& worst = clogs_[std::minmax(from, to)];
    worst = std::max(worst, clog);
  };
  for (const PeerLink& link : links) {
    add(self, link.node, link.loss);
    for (const auto& [to, evidence] : link.losses)
      add(link.node, to, evidence);
    add_clog(self, link.node, link.clog);
    for (const auto& [to, clog] : link.report.clogs)
      add_clog(link.node, to, link.up ? clog : Clog::kNone);
  }
  AddClogs();
  // Heavy loss can silence a link before a segment is counted, so silence must not pass for health.
  for (const Ends& ends : silent)
    evidence_[ends] = std::max(evidence_[ends], LossMeter::kDoubt);
}

// One dead connection clogs one link only, so with a second link there is no need to wait longer.
void LinkLosses::AddClogs() {
  const Clog proof = clogs_.size() > 1 ? Clog::kLong : Clog::kLasting;
  for (const auto& [ends, clog] : clogs_) {
    int& evidence = evidence_[ends];
    evidence = std::max(evidence, clog >= proof ? LossMeter::kProof : LossMeter::kDoubt);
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

std::vector<NodeNumber> LinkLosses::FindPeersToProbe(NodeNumber node) const {
  if (clogs_.size() != 1 || clogs_.begin()->second < Clog::kSuspect) return {};
  const auto [lower, higher] = clogs_.begin()->first;
  if (node != lower && node != higher) return {lower, higher};
  std::vector<NodeNumber> peers;
  for (const auto& [name, each] : state_.nodes) {
    if (each.counted() && each.number != lower && each.number != higher)
      peers.push_back(each.number);
  }
  return peers;
}

std::string LinkLosses::Describe(NodeNumber node) const {
  if (Without(node) >= LossMeter::kDoubt) return {};
  std::vector<std::string> peers;
  for (const auto& [ends, evidence] : evidence_) {
    if (evidence >= LossMeter::kDoubt)
      peers.push_back(state_.NameOf(ends.first == node ? ends.second : ends.first));
  }
  if (peers.empty()) return {};
  if (std::any_of(clogs_.begin(), clogs_.end(),
                  [](auto& link) { return link.second >= Clog::kLong; })) {
    return absl::StrCat(
        "data between it and ", absl::StrJoin(peers, ", "),
        " are held up: the network carries less than 2 Mbit/s, or drops large packets");
  }
  return absl::StrCat("about a fifth or more of the packets between it and ",
                      absl::StrJoin(peers, ", "), " are lost");
}

}  // namespace skein::cluster

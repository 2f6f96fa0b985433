#include "cluster/coordinator/failure_detector.h"

#include <algorithm>

#include "absl/algorithm/container.h"

namespace skein::cluster {

void FailureDetector::Observe(std::vector<PeerLink> links, TimeMs now) {
  links_ = std::move(links);
  now_ = now;
}

void FailureDetector::OnStoreSilent() {
  for (auto& [node, watch] : watches_)
    watch.suspected_at = kNever;
}

const PeerLink& FailureDetector::LinkTo(shard::NodeNumber node) const {
  static const PeerLink kNone;
  const auto found =
      absl::c_find_if(links_, [node](const PeerLink& link) { return link.node == node; });
  return found == links_.end() ? kNone : *found;
}

std::vector<const PeerLink*> FailureDetector::CountedPeers(const ClusterState& state) const {
  std::vector<const PeerLink*> peers;
  for (const auto& [name, node] : state.nodes) {
    if (node.number != self_ && node.counted()) peers.push_back(&LinkTo(node.number));
  }
  return peers;
}

bool FailureDetector::LinkedWithAll(const ClusterState& state) const {
  return absl::c_all_of(CountedPeers(state), [](const PeerLink* link) { return link->up; });
}

bool FailureDetector::IsCutOff(const ClusterState& state) const {
  const std::vector<const PeerLink*> peers = CountedPeers(state);
  return absl::c_none_of(peers, [](const PeerLink* link) { return link->up; }) &&
         absl::c_any_of(peers, [](const PeerLink* link) { return !link->refused; });
}

TimeMs FailureDetector::HeardFromAll(const ClusterState& state) const {
  TimeMs heard = now_;
  for (const PeerLink* const link : CountedPeers(state)) {
    if (!link->refused) heard = std::min(heard, link->heard_at);
  }
  return heard;
}

const FailureDetector::Watch& FailureDetector::Update(const NodeEntry& node) {
  Watch& watch = watches_[node.number];
  const bool answered = watch.suspected != 0 && node.suspected != watch.suspected;
  if (watch.life != node.life || answered) watch = {node.life, 0, now_, kNever};
  watch.suspected = node.suspected;
  if (node.suspected != 0) watch.suspected_at = std::min(watch.suspected_at, now_);
  return watch;
}

void FailureDetector::Judge(TimeMs wall, ClusterState* state) {
  const bool counted = state->Find(self_)->counted();
  std::vector<const PeerLink*> heard = CountedPeers(*state);
  const size_t members = heard.size() + 1;
  std::erase_if(heard, [this](const PeerLink* link) {
    return !link->up || now_ - link->heard_at >= PeerLink::kHeardMs;
  });
  const bool hears_half = counted && 2 * (heard.size() + 1) >= members;
  for (auto& entry : state->nodes) {
    NodeEntry& node = entry.second;
    if (node.number == self_ || !node.counted()) {
      node.suspected = 0;
      watches_.erase(node.number);
      continue;
    }
    const Watch& watch = Update(node);
    const PeerLink& link = LinkTo(node.number);
    const bool silent = now_ - std::max(link.heard_at, watch.alive_at) >= kSilentMs &&
                        absl::c_none_of(heard, [&](const PeerLink* other) {
                          return absl::c_linear_search(other->hears, node.number);
                        });
    const bool unanswered = now_ - watch.suspected_at >= kSuspectedMs;
    if ((counted && link.refused) || (silent && (hears_half || unanswered))) {
      node.status = NodeStatus::kAway;
      node.since = wall;
      node.suspected = 0;
    } else if (silent && node.suspected == 0) {
      node.suspected = state->version + 1;
    }
  }
}

}  // namespace skein::cluster

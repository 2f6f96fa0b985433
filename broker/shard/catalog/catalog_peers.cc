#include "broker/shard/catalog/catalog_peers.h"

#include <algorithm>

#include "absl/algorithm/container.h"

namespace skein::catalog {

void CatalogPeers::Send(shard::NodeNumber to, const Message& message) {
  mail_.Post({to, 0}, shard::CatalogMail{EncodeMail(message)});
}

void CatalogPeers::Announce(const Report& own) {
  for (auto& [node, peer] : peers_) {
    if (!cluster_.IsUp(node) || peer.told == own) continue;
    peer.told = own;
    Send(node, own);
  }
}

void CatalogPeers::OnLink(shard::NodeNumber peer) {
  peers_[peer] = {.lease_ms = peers_[peer].lease_ms};
}

void CatalogPeers::On(shard::NodeNumber from, const Report& report) {
  peers_[from].report = report;
  peers_[from].lease_ms = report.lease_ms;
}

// Evicted nodes count too: an eviction may have happened just before this process started.
void CatalogPeers::Observe() {
  for (const shard::NodeNumber node : cluster_.members())
    peers_.try_emplace(node);
  for (const shard::NodeNumber node : cluster_.evicted())
    peers_.try_emplace(node);
  peers_.erase(env_.options.node);
  for (auto& [node, peer] : peers_) {
    const bool there = cluster_.IsUp(node) || absl::c_linear_search(cluster_.members(), node);
    peer.gone_at = there ? kNever : std::min(peer.gone_at, env_.now);
  }
}

const Report* CatalogPeers::ReportOf(shard::NodeNumber node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() || !found->second.report ? nullptr : &*found->second.report;
}

bool CatalogPeers::AllLinkedHaveReported() const {
  return absl::c_all_of(peers_, [this](const auto& each) {
    return each.second.report || !cluster_.IsUp(each.first);
  });
}

shard::NodeNumber CatalogPeers::NewestBeyond(Position position) const {
  shard::NodeNumber newest = shard::kNoNode;
  for (const auto& [node, peer] : peers_) {
    if (!peer.report || !peer.report->position.IsNewerThan(position)) continue;
    position = peer.report->position;
    newest = node;
  }
  return newest;
}

shard::NodeNumber CatalogPeers::CurrentAt(const Position& position) const {
  for (const auto& [node, peer] : peers_) {
    if (peer.report && peer.report->current && peer.report->position == position) return node;
  }
  return shard::kNoNode;
}

std::vector<shard::NodeNumber> CatalogPeers::Behind(const Position& position,
                                                    const History* history) const {
  const auto has_it = [&](const Position& saved) {
    return saved == position ||
           (saved.IsNewerThan(position) && (history == nullptr || history->Since(saved)));
  };
  std::vector<shard::NodeNumber> behind;
  for (const auto& [node, peer] : peers_) {
    if (peer.report && has_it(peer.report->saved)) continue;
    const TimeMs lease_ms = std::max(env_.options.lease_ms, peer.lease_ms);
    if (peer.gone_at == kNever || env_.now < peer.gone_at + lease_ms) behind.push_back(node);
  }
  return behind;
}

}  // namespace skein::catalog

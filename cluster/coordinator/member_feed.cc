#include "cluster/coordinator/member_feed.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace skein::cluster {
namespace {

// SUBACKs and retained publishes wait for each linked node, member or not.
bool IsClogged(const PeerLink& link, shard::NodeNumber self, TimeMs now) {
  constexpr TimeMs kOfLastLinkMs = 1'500;  // for this long a verdict may be about the previous link
  const auto theirs = link.report.clogs.find(self);
  return now - link.up_since >= kOfLastLinkMs &&
         (link.clog >= Clog::kLong ||
          (theirs != link.report.clogs.end() && theirs->second >= Clog::kLong));
}

// The link says it too, because the node's links may end before a slow coordinator has said it.
bool HasAnnouncedStop(const NodeEntry& node, const PeerLink& link) {
  return node.status == NodeStatus::kStopping || node.status == NodeStatus::kDraining ||
         link.report.stopping;
}

}  // namespace

std::vector<Member> MembersIn(const ClusterState& state) {
  std::vector<Member> members;
  for (const auto& [name, node] : state.nodes)
    members.push_back({name, node.address, node.number});
  return members;
}

bool MemberFeed::WasMember(const NodeEntry& node) const {
  const auto life = lives_.find(node.number);
  return life != lives_.end() && life->second == node.life;
}

bool MemberFeed::MayStillAcknowledge(const NodeEntry& node, const PeerLink& link,
                                     TimeMs now) const {
  if (link.report.aside || link.ended() || !WasMember(node)) return false;
  // A node holds its acknowledgements once a member has answered no ping for most of its lease. A
  // ping that is answered after the eviction does not extend the lease: the state with the eviction
  // reaches the node first.
  if (link.report.lease_ms != 0)
    return now < std::min(link.heard_at, out_since_.at(node.number)) + link.report.lease_ms;
  // A node that this member has never answered also holds its acknowledgements.
  if (link.heard_at == 0)
    return now < std::min(counted_since_, out_since_.at(node.number)) + lease_ms_;
  return now < out_since_.at(node.number) + lease_ms_;
}

MemberFeed::News MemberFeed::Update(const ClusterState& state, const FailureDetector& detector,
                                    bool store_silent, TimeMs now) {
  News news;
  counted_since_ = state.Find(self_)->counted() ? std::min(counted_since_, now) : kNever;
  std::vector<Member> nodes = MembersIn(state);
  std::vector<shard::NodeNumber> members;
  // While the coordinator's store is silent, no node can be evicted. The shards need not wait for a
  // process that has ended, since it has no clients.
  const std::vector<shard::NodeNumber> excused =
      store_silent ? detector.Ended(state) : std::vector<shard::NodeNumber>();
  for (const auto& [name, node] : state.nodes) {
    const PeerLink& link = detector.LinkTo(node.number);
    if (node.number == self_ || node.counted()) {
      const bool stops = node.number != self_ && HasAnnouncedStop(node, link);
      const bool changed = std::exchange(stopping_[node.number], stops) != stops;
      if (out_since_.erase(node.number) > 0 || changed)
        news.for_shards.emplace_back(shard::EvictionChanged{node.number, false, stops});
      lives_[node.number] = node.life;
      members.push_back(node.number);
      continue;
    }
    const auto [out, evicted_now] = out_since_.emplace(node.number, now);
    if (evicted_now)
      news.for_shards.emplace_back(
          shard::EvictionChanged{node.number, true, stopping_[node.number]});
    const bool of_its_membership = WasMember(node) && link.up_since <= out->second;
    if (link.up &&
        (of_its_membership ? now - out->second >= 2 * kLastWordMs : IsClogged(link, self_, now)))
      news.end_links.push_back(node.number);
    if (MayStillAcknowledge(node, link, now) && absl::c_linear_search(members_, node.number))
      members.push_back(node.number);
  }
  if (nodes != nodes_) news.links = nodes_ = std::move(nodes);
  const bool some_away = members.size() < state.nodes.size();
  if (members != members_ || some_away != some_away_)
    news.for_shards.emplace_back(shard::MembersChanged{members_ = members, some_away_ = some_away});
  if (excused != excused_) news.for_shards.emplace_back(shard::MembersExcused{excused_ = excused});
  return news;
}

}  // namespace skein::cluster

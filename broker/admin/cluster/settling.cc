#include "broker/admin/cluster/settling.h"

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

namespace skein::admin {
namespace {

bool SharesView(const ops::Cluster& status, const ops::Cluster& peer) {
  const auto agrees = [&peer](const ops::Member& member) {
    return member.retired || absl::c_any_of(peer.members, [&member](const ops::Member& seen) {
             return seen.node == member.node && seen.linked && seen.partitions == member.partitions;
           });
  };
  return peer.state_version == status.state_version &&
         peer.cluster_version == status.cluster_version && peer.at_risk == status.at_risk &&
         absl::c_all_of(status.members, agrees);
}

}  // namespace

ops::Texts WhyUnsettled(const ops::Cluster& status) {
  ops::Texts reasons;
  if (!status.ready && status.state != ops::NodeState::kDrained)
    reasons.push_back(status.node + " is not ready");
  if (status.coordinator_error)
    reasons.push_back("the coordinator is unavailable: " + *status.coordinator_error);
  for (const ops::Member& member : status.members) {
    if (member.retired) continue;
    if (member.state != ops::MemberState::kActive) {
      reasons.push_back(absl::StrCat(member.node, " is ", ops::TextOf(member.state)));
    } else if (!member.linked) {
      reasons.push_back(absl::StrCat(status.node, " has no link to ", member.node));
    }
  }
  const auto add = [&reasons](size_t count, const char* what) {
    if (count > 0) reasons.push_back(absl::StrCat("partitions ", what, ": ", count));
  };
  add(status.offline, "offline");
  add(status.below_min, "below cluster.min_copies");
  add(status.to_move, "to move");
  add(status.to_copy, "with a copy to make or drop");
  return reasons;
}

ops::Texts WhyPeersUnsettled(const ops::Cluster& status, const PeerViews& peers) {
  ops::Texts reasons;
  for (const ops::Member& member : status.members) {
    if (member.self || member.retired) continue;
    const auto peer = peers.find(member.node);
    if (peer == peers.end()) {
      reasons.push_back(member.node + " does not answer");
    } else if (!peer->second.ready) {
      reasons.push_back(member.node + " is not ready");
    } else if (!peer->second.unsettled.empty()) {
      reasons.push_back(absl::StrCat(member.node, " says: ", peer->second.unsettled.front()));
    } else if (!SharesView(status, peer->second)) {
      reasons.push_back(member.node + " has another view of the cluster");
    }
  }
  return reasons;
}

}  // namespace skein::admin

#include "broker/admin/cluster/cluster_survey.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/cluster/slow_disks.h"
#include "broker/admin/nodes.h"

namespace skein::admin {
namespace {

// A node that answers with an error, as it does while it starts, counts as not ready.
PeerViews AskForViews(Peers* peers, int patience_ms) {
  const PeerAnswers others =
      AskPeers(peers, ops::RequestOf<ops::GetCluster>(), {.patience_ms = patience_ms});
  PeerViews views;
  for (const PeerAnswer& each : others.answers)
    views[each.node] = ops::Decode<PeerView>(each.response.body).value_or(PeerView());
  return views;
}

ops::Texts WhyShardsUnsettled(Node* node) {
  const absl::StatusOr<size_t> unserved = node->CountUnserved();
  if (!unserved.ok()) return {std::string(unserved.status().message())};
  if (*unserved == 0) return {};
  return {absl::StrCat("partitions that their owners do not serve yet: ", *unserved)};
}

void SetUnsettled(ops::Texts reasons, ops::Cluster* status) {
  status->settled = reasons.empty();
  status->unsettled = std::move(reasons);
}

// Only a node itself knows these.
void AdoptOwnFigures(const PeerView& peer, ops::Member* member) {
  for (const ops::Member& each : peer.members) {
    if (each.node != peer.node) continue;
    member->sockets = each.sockets;
    member->sync_micros = each.sync_micros;
  }
}

}  // namespace

ClusterSurvey SurveyNode(ops::Cluster view, Node* node) {
  view.ready = node->Ready().ready;
  SetUnsettled(WhyUnsettled(view), &view);
  if (view.settled) SetUnsettled(WhyShardsUnsettled(node), &view);
  return {std::move(view)};
}

ClusterSurvey SurveyCluster(ops::Cluster view, Node* node, Peers* peers, int patience_ms) {
  ClusterSurvey survey = SurveyNode(std::move(view), node);
  ops::Cluster& status = survey.status;
  const auto is_present = [](const ops::Member& each) {
    return each.linked && each.state == ops::MemberState::kActive;
  };
  if (status.settled || absl::c_all_of(status.members, is_present))
    survey.peers = AskForViews(peers, patience_ms);
  if (status.settled) SetUnsettled(WhyPeersUnsettled(status, survey.peers), &status);
  for (ops::Member& member : status.members) {
    if (survey.peers.contains(member.node)) AdoptOwnFigures(survey.peers[member.node], &member);
  }
  MarkSlowDisks(&status.members);
  return survey;
}

std::string RebalanceLeader(const ops::Cluster& status) {
  std::string first;
  for (const ops::Member& member : status.members) {
    if (!member.retired && (first.empty() || member.node < first)) first = member.node;
  }
  return first;
}

}  // namespace skein::admin

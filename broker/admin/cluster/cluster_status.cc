// The admin API's requests for the status of the cluster, and for rebalancing it.
//
// Purpose: any node answers both, with the help of the node that leads the rebalancing. Thread: any
// of the API's. Errors: as Api.
#include <utility>

#include "broker/admin/api.h"
#include "broker/admin/cluster/cluster_survey.h"
#include "broker/admin/cluster/differences.h"
#include "broker/admin/cluster/rebalancer.h"
#include "broker/admin/settings/settings.h"

namespace skein::admin {
namespace {

constexpr char kCannotRebalance[] = "this node cannot rebalance";

// The mode is this node's, and the rest is the leader's.
ops::RebalanceStatus RebalanceStatusOf(const ClusterSurvey& survey, const Rebalancer* rebalancer) {
  if (rebalancer == nullptr) return {};
  ops::RebalanceStatus own = rebalancer->status();
  const std::string leader = RebalanceLeader(survey.status);
  if (leader == survey.status.node) return own;
  const auto peer = survey.peers.find(leader);
  if (peer == survey.peers.end() || peer->second.node.empty())
    return {own.mode, ops::RebalanceState::kUnknown};
  return {own.mode, peer->second.rebalance.state, peer->second.rebalance.reason};
}

Result<PeerView> ShowOwnView(const ApiOptions& api, const Call<ops::GetCluster>& /*call*/) {
  ASSIGN_OR_RETURN(ops::Cluster view, api.node->Cluster());
  ClusterSurvey survey = SurveyNode(std::move(view), api.node);
  survey.status.rebalance = RebalanceStatusOf(survey, api.rebalancer);
  return PeerView{survey.status, ops::UnlessEmpty(api.settings->Digests())};
}

Result<ops::Cluster> ShowCluster(const ApiOptions& api, const Call<ops::GetCluster>& /*call*/) {
  ASSIGN_OR_RETURN(const ops::Cluster view, api.node->Cluster());
  ClusterSurvey survey = SurveyCluster(view, api.node, api.peers, kShortPatienceMs);
  std::map<std::string, config::Digests> settings = {{view.node, api.settings->Digests()}};
  for (const auto& [node, peer] : survey.peers) {
    if (peer.settings) settings[node] = *peer.settings;
  }
  survey.status.differing_settings = FindDifferingSettings(settings);
  survey.status.rebalance = RebalanceStatusOf(survey, api.rebalancer);
  return survey.status;
}

Result<ops::ClusterChangeBegun> FollowRebalanceOrder(const ApiOptions& api,
                                                     const Call<ops::OrderRebalance>& call) {
  if (api.rebalancer == nullptr) return Fail(409, kCannotRebalance);
  if (call.body.close) {
    api.rebalancer->CloseSockets(*call.body.close, call.body.new_lap.value_or(false));
  } else {
    api.rebalancer->Begin();
  }
  return ops::ClusterChangeBegun{true};
}

Result<ops::ClusterChangeBegun> BeginRebalance(const ApiOptions& api,
                                               const Call<ops::RebalanceCluster>& call) {
  if (api.rebalancer == nullptr) return Fail(409, kCannotRebalance);
  ASSIGN_OR_RETURN(const ops::Cluster view, api.node->Cluster());
  const ClusterSurvey survey = SurveyCluster(view, api.node, api.peers, kUsualPatienceMs);
  const std::string obstacle = SeenForRebalance(survey, /*automatic=*/false).obstacle;
  if (!obstacle.empty()) return Fail(409, obstacle);
  const std::string leader = RebalanceLeader(view);
  if (leader == view.node) return FollowRebalanceOrder(api, {call.request});
  const PeerAnswers told =
      AskPeers(api.peers, ops::RequestOf<ops::OrderRebalance>(), {call.request.who, leader});
  return told.answers.empty() ? Fail(503, leader + " does not answer") : told.answers[0].response;
}

}  // namespace

void AddStatusRoute(const ApiOptions& api, Router* router) {
  router->Add<ops::GetCluster>(&api, ShowOwnView, ShowCluster);
  router->Add<ops::RebalanceCluster>(&api, BeginRebalance);
  router->Add<ops::OrderRebalance>(&api, FollowRebalanceOrder);
}

}  // namespace skein::admin

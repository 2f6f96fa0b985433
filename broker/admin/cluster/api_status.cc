// The admin API's requests for the status of the cluster, and for rebalancing it.
//
// Purpose: any node answers both, with the help of the node that leads the rebalancing. Thread: any
// of the API's. Errors: as Api.
#include <nlohmann/json.hpp>

#include "broker/admin/api.h"
#include "broker/admin/cluster/cluster_survey.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/rebalancer.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/gather.h"
#include "broker/admin/settings/settings.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

RebalanceStatus RebalanceStatusOf(const ClusterSurvey& survey, const RebalanceStatus& own) {
  const std::string leader = RebalanceLeader(survey.status);
  if (leader == survey.status.node) return own;
  const auto peer = survey.peers.find(leader);
  if (peer == survey.peers.end()) return {own.automatic, "unknown"};
  return {own.automatic, peer->second.rebalance.state, peer->second.rebalance.reason};
}

Reply ShowCluster(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const ClusterStatus view, api.node->Cluster());
  ClusterSurvey survey = request.from_node
                             ? SurveyNode(view, api.node)
                             : SurveyCluster(view, api.node, api.peers, kShortPatienceMs);
  std::map<std::string, config::Digests> settings = {{view.node, api.settings->Digests()}};
  if (request.from_node) survey.status.settings = settings[view.node];
  for (const auto& [node, peer] : survey.peers)
    settings[node] = peer.settings;
  survey.status.differing_settings = config::FindDifferences(settings);
  if (api.rebalancer != nullptr)
    survey.status.rebalance = RebalanceStatusOf(survey, api.rebalancer->status());
  return Response{.body = RenderCluster(survey.status, survey.ready, survey.unsettled)};
}

// The leader sends an order, or another node passes on its operator's request.
Reply RebalanceForNode(Rebalancer* rebalancer, const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  if (body.contains("close")) {
    rebalancer->CloseSockets(static_cast<int64_t>(CountOf(body, "close")),
                             body.value("new_lap", Json()) == true);
  } else {
    rebalancer->Begin();
  }
  return Ok({{"accepted", true}}, 202);
}

Reply BeginRebalance(const ApiOptions& api, const Request& request) {
  if (api.rebalancer == nullptr) return Fail(409, "this node cannot rebalance");
  if (request.from_node) return RebalanceForNode(api.rebalancer, request);
  ASSIGN_OR_RETURN(const ClusterStatus view, api.node->Cluster());
  const ClusterSurvey survey = SurveyCluster(view, api.node, api.peers, request.patience_ms);
  const std::string obstacle = SeenForRebalance(survey, /*automatic=*/false).obstacle;
  if (!obstacle.empty()) return Fail(409, obstacle);
  Request passed = request;
  passed.body.clear();  // an operator's body must not become an order
  const std::string leader = RebalanceLeader(view);
  if (leader == view.node) return RebalanceForNode(api.rebalancer, passed);
  const PeerAnswers told = api.peers->Ask(passed, leader);
  return told.answers.empty() ? Fail(503, leader + " does not answer") : told.answers[0].response;
}

}  // namespace

void AddStatusRoute(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/cluster", Role::kRead, {}, &api, ShowCluster);
  router->Add("POST", kRebalancePath, Role::kOperate, {}, &api, BeginRebalance);
}

}  // namespace skein::admin

// The admin API's request for the status of the cluster.
//
// Purpose: shows this node's view, and whether the cluster has settled. The shards and the other
// nodes are asked only if that view has nothing to wait for, so a known fault delays no answer.
// Thread: any of the API's. Errors: as Api.
#include <map>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "broker/admin/api.h"
#include "broker/admin/gather.h"
#include "broker/admin/render.h"
#include "broker/admin/settling.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

// answer: RenderCluster() of any release.
PeerProgress ProgressIn(const Json& answer) {
  PeerProgress peer;
  peer.ready = answer.value("ready", Json()) == true;
  peer.at_risk = CountOf(answer, "at_risk");
  if (answer.contains("cluster_version"))
    peer.cluster_version = static_cast<uint32_t>(CountOf(answer, "cluster_version"));
  if (answer.contains("state_version")) peer.state_version = CountOf(answer, "state_version");
  for (const Json& member : answer.value("members", Json())) {
    if (member.contains("linked") && member["linked"] == true)
      peer.partitions[StringOf(member, "node")] = CountOf(member, "partitions");
  }
  for (const Json& reason : answer.value("unsettled", Json())) {
    if (reason.is_string()) peer.unsettled.push_back(reason.get<std::string>());
  }
  return peer;
}

std::map<std::string, PeerProgress> AskForProgress(Peers* peers, Request request) {
  std::map<std::string, PeerProgress> found;
  if (peers == nullptr) return found;
  request.patience_ms = kShortPatienceMs;
  const PeerAnswers others = peers->Ask(request);
  for (const PeerAnswer& each : others.answers) {
    const Json answer = Json::parse(each.response.body, nullptr, false);
    if (answer.is_object()) found[each.node] = ProgressIn(answer);
  }
  return found;
}

std::vector<std::string> WhyShardsUnsettled(Node* node) {
  const absl::StatusOr<size_t> unserved = node->CountUnserved();
  if (!unserved.ok()) return {std::string(unserved.status().message())};
  if (*unserved == 0) return {};
  return {absl::StrCat("partitions that their owners do not serve yet: ", *unserved)};
}

Reply ShowCluster(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const ClusterStatus status, api.node->Cluster());
  const bool ready = api.node->Ready().ready();
  std::vector<std::string> unsettled = WhyUnsettled(status, ready);
  if (unsettled.empty()) unsettled = WhyShardsUnsettled(api.node);
  if (unsettled.empty() && !request.from_node)
    unsettled = WhyPeersUnsettled(status, AskForProgress(api.peers, request));
  return Response{.body = RenderCluster(status, ready, unsettled)};
}

}  // namespace

void AddStatusRoute(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/cluster", Role::kRead, {}, &api, ShowCluster);
}

}  // namespace skein::admin

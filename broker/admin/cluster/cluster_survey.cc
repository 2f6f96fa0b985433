#include "broker/admin/cluster/cluster_survey.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/cluster/differences.h"
#include "broker/admin/cluster/slow_disks.h"
#include "broker/admin/gather.h"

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
    if (StringOf(member, "node") != StringOf(answer, "node")) continue;
    if (member.contains("sockets")) peer.sockets = CountOf(member, "sockets");
    if (member.contains("sync_micros")) peer.sync_micros = CountOf(member, "sync_micros");
  }
  peer.settings = DigestsIn(answer);
  peer.version = StringOf(answer, "version");
  if (const auto found = answer.find("rebalance"); found != answer.end())
    peer.rebalance = {StringOf(*found, "mode") == "auto", StringOf(*found, "state"),
                      StringOf(*found, "reason")};
  for (const Json& reason : answer.value("unsettled", Json())) {
    if (reason.is_string()) peer.unsettled.push_back(reason.get<std::string>());
  }
  return peer;
}

std::map<std::string, PeerProgress> AskForProgress(Peers* peers, int patience_ms) {
  std::map<std::string, PeerProgress> found;
  if (peers == nullptr) return found;
  Request request;
  request.method = "GET";
  request.path = "/api/v1/cluster";
  request.patience_ms = patience_ms;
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

}  // namespace

ClusterSurvey SurveyNode(ClusterStatus view, Node* node) {
  ClusterSurvey survey{std::move(view), node->Ready().ready()};
  survey.unsettled = WhyUnsettled(survey.status, survey.ready);
  if (survey.unsettled.empty()) survey.unsettled = WhyShardsUnsettled(node);
  return survey;
}

ClusterSurvey SurveyCluster(ClusterStatus view, Node* node, Peers* peers, int patience_ms) {
  ClusterSurvey survey = SurveyNode(std::move(view), node);
  const auto is_present = [](const ClusterMember& each) {
    return each.linked && each.state == "active";
  };
  if (survey.unsettled.empty() || absl::c_all_of(survey.status.members, is_present))
    survey.peers = AskForProgress(peers, patience_ms);
  if (survey.unsettled.empty()) survey.unsettled = WhyPeersUnsettled(survey.status, survey.peers);
  for (ClusterMember& member : survey.status.members) {
    const auto peer = survey.peers.find(member.node);
    if (peer == survey.peers.end()) continue;
    member.sockets = peer->second.sockets;
    member.sync_micros = peer->second.sync_micros;
  }
  MarkSlowDisks(&survey.status.members);
  return survey;
}

std::string RebalanceLeader(const ClusterStatus& status) {
  std::string first;
  for (const ClusterMember& member : status.members) {
    if (!member.retired && (first.empty() || member.node < first)) first = member.node;
  }
  return first;
}

}  // namespace skein::admin

// The admin API's requests about the copies of partitions.
//
// Purpose: shows what each node has of each partition, and brings partitions back whose copies in
// sync are all lost. Thread: any of the API's. Errors: as Api. Nothing is given up unless the
// request says so, and not while a living node does not say what it has.
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/gather.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

constexpr const char* kCopiesPath = "/api/v1/copies";

bool Lives(const ClusterMember& member) {
  return member.state != "offline";
}

struct Survey {
  uint64_t SequenceAt(const ClusterMember& member, uint32_t partition) const {
    const auto found = sequences.find({member.node, partition});
    return found == sequences.end() ? 0 : found->second;
  }
  bool IsInSync(const ClusterMember& member, uint32_t partition) const {
    return absl::c_linear_search(table[partition].copies, member.number);
  }
  bool IsSilent(const ClusterMember& member) const {
    return absl::c_linear_search(silent, member.node);
  }
  size_t LivingCopies(uint32_t partition) const {
    return static_cast<size_t>(absl::c_count_if(cluster.members, [&](const auto& each) {
      return Lives(each) && IsInSync(each, partition);
    }));
  }
  // The living node with the longest log; null: none lives.
  const ClusterMember* BestFor(uint32_t partition) const {
    const auto best = absl::c_max_element(cluster.members, [&](const auto& a, const auto& b) {
      return std::pair(Lives(a), SequenceAt(a, partition)) <
             std::pair(Lives(b), SequenceAt(b, partition));
    });
    return best != cluster.members.end() && Lives(*best) ? &*best : nullptr;
  }

  Json RowOf(uint32_t partition) const {
    Json copies = Json::array();
    for (const ClusterMember& member : cluster.members) {
      const uint64_t sequence = SequenceAt(member, partition);
      if (sequence == 0 && !IsInSync(member, partition)) continue;
      copies.push_back({{"node", member.node},
                        {"in_sync", IsInSync(member, partition)},
                        {"sequence", IsSilent(member) ? Json() : Json(sequence)}});
    }
    const size_t living = LivingCopies(partition);
    return {{"partition", partition},
            {"state", living == 0                          ? "offline"
                      : living < cluster.redundancy.copies ? "at_risk"
                                                           : "ok"},
            {"owner", NodeJson(table[partition].row.node, cluster)},
            {"copies", std::move(copies)}};
  }

  ClusterStatus cluster;
  std::vector<PlacedPartition> table;
  std::vector<std::string> silent;
  std::map<std::pair<std::string, uint32_t>, uint64_t> sequences;  // by node and partition
};

// This node's part of a survey.
Reply OwnLogs(const ApiOptions& api) {
  ASSIGN_OR_RETURN(const std::vector<LocalLog> logs, api.node->Logs());
  Json rows = Json::array();
  for (const LocalLog& log : logs)
    rows.push_back(
        {{"node", api.node_name()}, {"partition", log.partition}, {"sequence", log.sequence}});
  return Ok({{"logs", std::move(rows)}});
}

// Asks all nodes, on behalf of that request's sender.
absl::StatusOr<Survey> TakeSurvey(const ApiOptions& api, Request request) {
  const auto cluster = api.node->Cluster();
  const auto table = api.node->Table();
  if (!cluster.ok() || !table.ok()) return cluster.ok() ? table.status() : cluster.status();
  request.method = "GET";
  request.path = kCopiesPath;
  request.body.clear();
  Parts parts = Gather(request, api.peers, api.node_name(), ResponseOf(OwnLogs(api)));
  Survey survey{*cluster, *table, parts.silent};
  for (Json& row : RowsOf(&parts, "logs")) {
    if (row.is_object() && row["node"].is_string() && row["partition"].is_number_unsigned() &&
        row["sequence"].is_number_unsigned())
      survey.sequences[{row["node"].get<std::string>(), row["partition"].get<uint32_t>()}] =
          row["sequence"].get<uint64_t>();
  }
  return survey;
}

Reply ListCopies(const ApiOptions& api, const Request& request) {
  if (request.from_node) return ResponseOf(OwnLogs(api));
  ASSIGN_OR_RETURN(const Survey survey, TakeSurvey(api, request));
  Json rows = Json::array();
  for (uint32_t partition = 0; partition < survey.table.size(); ++partition)
    rows.push_back(survey.RowOf(partition));
  return Ok({{"partitions", std::move(rows)}, {"silent_nodes", survey.silent}});
}

Reply RecoverPartitions(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  const bool lose_newer = body == Json{{"lose_newer", true}};
  if (!lose_newer && !body.empty() && body != Json{{"lose_newer", false}})
    return Fail(400, "the body may only have \"lose_newer\": true or false");
  ASSIGN_OR_RETURN(const bool restored, api.node->RestoreState(lose_newer));
  ASSIGN_OR_RETURN(const Survey survey, TakeSurvey(api, request));
  NewOwners owners;
  Json rows = Json::array();
  for (uint32_t partition = 0; partition < survey.table.size(); ++partition) {
    const ClusterMember* const best = survey.BestFor(partition);
    if (survey.LivingCopies(partition) > 0) continue;
    if (best == nullptr) return Fail(503, "this node has not joined the cluster yet; try again");
    owners[partition] = best->number;
    rows.emplace_back(survey.RowOf(partition))["new_owner"] = best->node;
  }
  // What is given up with a restored state has not been shown to anybody yet.
  const bool recover = lose_newer && !restored && !owners.empty();
  for (const ClusterMember& member : survey.cluster.members) {
    if (recover && Lives(member) && survey.IsSilent(member))
      return Fail(503,
                  absl::StrCat("node '", member.node, "' does not say what it has; try again"));
  }
  RETURN_IF_ERROR(recover ? api.node->Recover(owners) : absl::OkStatus());
  return Ok(
      {{"state_restored", restored}, {"recovered", recover}, {"partitions", std::move(rows)}});
}

}  // namespace

void AddCopyRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", kCopiesPath, Role::kRead, {}, &api, ListCopies);
  router->Add("POST", "/api/v1/cluster/recover", Role::kAdmin, {}, &api, RecoverPartitions);
}

}  // namespace skein::admin

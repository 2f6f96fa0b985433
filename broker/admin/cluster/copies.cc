// The admin API's requests about the copies of partitions.
//
// Purpose: shows what each node has of each partition, and brings partitions back whose copies in
// sync are all lost. Thread: any of the API's. Errors: as Api. Nothing is given up unless the
// request says so, and not while a living node does not say what it has.
#include <map>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"

namespace skein::admin {
namespace {

bool Lives(const ops::Member& member) {
  return member.state != ops::MemberState::kOffline;
}

struct CopySurvey {
  uint64_t SequenceAt(const ops::Member& member, uint32_t partition) const {
    const auto found = sequences.find({member.node, partition});
    return found == sequences.end() ? 0 : found->second;
  }
  bool IsInSync(const ops::Member& member, uint32_t partition) const {
    return absl::c_linear_search(table[partition].copies, member.number);
  }
  bool IsSilent(const ops::Member& member) const {
    return absl::c_linear_search(silent, member.node);
  }
  size_t LivingCopies(uint32_t partition) const {
    return static_cast<size_t>(absl::c_count_if(cluster.members, [&](const auto& each) {
      return Lives(each) && IsInSync(each, partition);
    }));
  }
  // The living node with the longest log; null: none lives.
  const ops::Member* BestFor(uint32_t partition) const {
    const auto best = absl::c_max_element(cluster.members, [&](const auto& a, const auto& b) {
      return std::pair(Lives(a), SequenceAt(a, partition)) <
             std::pair(Lives(b), SequenceAt(b, partition));
    });
    return best != cluster.members.end() && Lives(*best) ? &*best : nullptr;
  }

  ops::PartitionCopies RowOf(uint32_t partition) const {
    const size_t living = LivingCopies(partition);
    using enum ops::PartitionState;
    const ops::PartitionState state = living < cluster.copies ? kAtRisk : kOk;
    ops::PartitionCopies row{partition, living == 0 ? kOffline : state,
                             NameOfNode(table[partition].row.node, cluster)};
    for (const ops::Member& member : cluster.members) {
      const uint64_t sequence = SequenceAt(member, partition);
      if (sequence == 0 && !IsInSync(member, partition)) continue;
      row.copies.push_back({member.node, IsInSync(member, partition)});
      if (!IsSilent(member)) row.copies.back().sequence = sequence;
    }
    return row;
  }

  ops::Cluster cluster;
  std::vector<PlacedPartition> table;
  std::vector<std::string> silent;
  std::map<std::pair<std::string, uint32_t>, uint64_t> sequences;  // by node and partition
};

Result<ops::ListCopies::Part> ListOwnLogs(const ApiOptions& api,
                                          const Call<ops::ListCopies>& /*call*/) {
  ASSIGN_OR_RETURN(auto logs, api.node->Logs());
  return ops::ListCopies::Part{std::move(logs)};
}

// Asks all nodes, on behalf of that operator.
absl::StatusOr<CopySurvey> SurveyCopies(const ApiOptions& api, const std::string& who) {
  ASSIGN_OR_RETURN(auto cluster, api.node->Cluster());
  ASSIGN_OR_RETURN(auto table, api.node->Table());
  Request request = ops::RequestOf<ops::ListCopies>();
  request.who = who;
  const Call<ops::ListCopies> call{request};
  PartsFor<ops::ListCopies> parts = GatherParts(api, call, ListOwnLogs(api, call));
  CopySurvey survey{std::move(cluster), std::move(table), parts.silent};
  for (const ops::PartitionLog& log : parts.TakeRows(&ops::ListCopies::Part::logs))
    survey.sequences[{log.node, log.partition}] = log.sequence;
  return survey;
}

Result<ops::Copies> ListAllCopies(const ApiOptions& api, const Call<ops::ListCopies>& call) {
  ASSIGN_OR_RETURN(const CopySurvey survey, SurveyCopies(api, call.request.who));
  ops::Copies answer{{survey.silent}};
  for (uint32_t partition = 0; partition < survey.table.size(); ++partition)
    answer.partitions.push_back(survey.RowOf(partition));
  return answer;
}

Result<ops::Recovery> RecoverPartitions(const ApiOptions& api,
                                        const Call<ops::RecoverCluster>& call) {
  const bool lose_newer = call.body.lose_newer.value_or(false);
  ASSIGN_OR_RETURN(const bool restored, api.node->RestoreState(lose_newer));
  ASSIGN_OR_RETURN(const CopySurvey survey, SurveyCopies(api, call.request.who));
  NewOwners owners;
  std::vector<ops::PartitionCopies> rows;
  for (uint32_t partition = 0; partition < survey.table.size(); ++partition) {
    const ops::Member* const best = survey.BestFor(partition);
    if (survey.LivingCopies(partition) > 0) continue;
    if (best == nullptr) return Fail(503, "this node has not joined the cluster yet; try again");
    owners[partition] = best->number;
    rows.emplace_back(survey.RowOf(partition)).new_owner = best->node;
  }
  // What is given up with a restored state has not been shown to anybody yet.
  const bool recover = lose_newer && !restored && !owners.empty();
  for (const ops::Member& member : survey.cluster.members) {
    if (recover && Lives(member) && survey.IsSilent(member))
      return Fail(503,
                  absl::StrCat("node '", member.node, "' does not say what it has; try again"));
  }
  RETURN_IF_ERROR(recover ? api.node->Recover(owners) : absl::OkStatus());
  return ops::Recovery{restored, recover, std::move(rows)};
}

}  // namespace

void AddCopyRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListCopies>(&api, ListOwnLogs, ListAllCopies);
  router->Add<ops::RecoverCluster>(&api, RecoverPartitions);
}

}  // namespace skein::admin

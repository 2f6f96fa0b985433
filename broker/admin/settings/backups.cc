// Requests that make, read and remove backups.
//
// Purpose: the node that is asked leads all nodes through the steps of a BackupStore, so that the
// backup shows one moment (docs/adr/0053). Thread: any of the API's.
#include <algorithm>
#include <array>

#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/on_all_nodes.h"
#include "broker/admin/settings/settings.h"
#include "broker/base/random.h"

namespace skein::admin {
namespace {

using BackupParts = NodeAnswers<ops::BackupPart>;

constexpr std::array<std::string_view, 5> kBackupStepNames = {"prepare", "pause", "resume",
                                                              "finish", "abort"};

// --- one node's part ---

uint64_t SumOfEpochs(const ApiOptions& api) {
  uint64_t sum = 0;
  for (const PlacedPartition& each : api.node->Table().value_or(std::vector<PlacedPartition>()))
    sum += each.row.epoch;
  return sum;
}

Result<ops::BackupPart> RunBackupStep(const ApiOptions& api, BackupStep step,
                                      const BackupOrder& order) {
  const absl::StatusOr<ops::BackupCopy> made = api.settings->Backup(step, order);
  if (absl::IsInvalidArgument(made.status())) return made.status();
  if (!made.ok()) return {{{.done = false}, std::string(made.status().message())}, 409};
  if (step != BackupStep::kFinish) return ops::BackupPart{.epochs = SumOfEpochs(api)};
  return ops::BackupPart{*made};
}

// All steps, without waiting for another node.
Result<ops::BackupPart> BackUpAlone(const ApiOptions& api, const BackupOrder& order) {
  for (const BackupStep step : {BackupStep::kPrepare, BackupStep::kPause, BackupStep::kResume}) {
    if (auto part = RunBackupStep(api, step, order); part.status() != 200) return part;
  }
  return RunBackupStep(api, BackupStep::kFinish, order);
}

Result<ops::BackupPart> BackUpForLeader(const ApiOptions& api, const Call<ops::BackUpNode>& call) {
  const ops::BackUpNode::Body& body = call.body;
  if (body.name) return BackUpAlone(api, {RandomUint64(), *body.name, body.temporary});
  const auto step = ParseEnum<BackupStep>(body.step, kBackupStepNames);
  if (!step) return Fail(400, "step: this release does not know it");
  return RunBackupStep(api, *step, {body.id, body.backup, body.temporary});
}

// --- the node that leads ---

void FillBackupRow(const ops::BackupCopy& part, ops::BackupCopy* row) {
  *row = part;
}

class ClusterBackup {
 public:
  ClusterBackup(const ApiOptions& api, const Request& request, const BackupOrder& order)
      : api_(api), request_(request), order_(order) {}

  Result<ops::Backup> Run() const {
    const Result<ops::BackupPart> mine = RunBackupStep(api_, BackupStep::kPrepare, order_);
    if (mine.status() == 400) return mine.ToResponse();
    const BackupParts prepared = AskOthers(BackupStep::kPrepare, mine);
    if (std::ranges::count(prepared.answers, 409, StatusOf) > 0) return Failure(prepared);
    if (!AllAgree(prepared)) return RunApart(prepared);
    const BackupParts paused = RunOnAll(BackupStep::kPause);
    const BackupParts resumed = AllAgree(paused) ? RunOnAll(BackupStep::kResume) : paused;
    if (!AllAgree(resumed)) {
      RunOnAll(BackupStep::kAbort);
      return Failure(resumed);
    }
    const BackupParts parts = RunOnAll(BackupStep::kFinish);
    const bool moved = std::ranges::any_of(
        paused.answers, [&mine](const auto& each) { return each.value->epochs != mine->epochs; });
    // Whoever fetches a temporary backup compares the tables of partitions in its files.
    if (!moved || order_.temporary) return ConflictIfError(Outcomes(parts));
    return WithWarning(parts, "partitions were moving, so their sessions can be missing");
  }

 private:
  static int StatusOf(const NodeAnswer<ops::BackupPart>& each) { return each.response.status; }
  static bool AllAgree(const BackupParts& parts) {
    return parts.silent.empty() &&
           std::ranges::count(parts.answers, 200, StatusOf) == std::ssize(parts.answers);
  }
  static ops::Backup Outcomes(const BackupParts& parts) {
    return OutcomesOfNodes<ops::Backup>(parts, FillBackupRow);
  }

  // No node keeps a copy.
  static Result<ops::Backup> Failure(const BackupParts& parts) {
    ops::Backup backup = Outcomes(parts);
    for (size_t i = 0; i < backup.nodes.size(); ++i) {
      if (StatusOf(parts.answers[i]) != 409)
        backup.nodes[i] = {{parts.answers[i].node}, {.done = false}};
    }
    backup.error = parts.silent.empty()
                       ? kNotAllNodesHaveDoneIt
                       : "nodes did not answer in time: " + absl::StrJoin(parts.silent, ", ");
    return {backup, 409};
  }

  BackupParts AskOthers(BackupStep step, const Result<ops::BackupPart>& mine) const {
    ops::BackUpNode::Body body{.step = std::string(kBackupStepNames[static_cast<size_t>(step)]),
                               .id = order_.id};
    if (step == BackupStep::kPrepare) {
      body.backup = order_.name;
      body.temporary = order_.temporary;
    }
    // The others need not pause for a backup that has failed here.
    if (step == BackupStep::kPause && mine.status() != 200)
      return BackupParts(PeerAnswers{.answers = {{api_.node_name(), mine.ToResponse()}}});
    Request question = request_;
    question.body = ops::Encode(body);
    const bool slow = step == BackupStep::kPrepare || step == BackupStep::kFinish;
    return GatherParts<ops::BackUpNode>(api_, {question}, mine,
                                        slow ? kLongPatienceMs : kBackupPauseMs);
  }
  BackupParts RunOnAll(BackupStep step) const {
    return AskOthers(step, RunBackupStep(api_, step, order_));
  }

  // A node is silent or has failed. Each node then makes its copy when it is asked.
  Result<ops::Backup> RunApart(const BackupParts& prepared) const {
    BackupParts parts =
        GatherParts<ops::BackUpNode>(api_, {request_}, BackUpAlone(api_, order_), kLongPatienceMs);
    for (const std::string& node : prepared.silent) {
      if (std::ranges::count(parts.silent, node) == 0) parts.silent.push_back(node);
    }
    return WithWarning(
        parts, "a node did not answer, so messages that were moving between nodes can be missing");
  }

  Result<ops::Backup> WithWarning(const BackupParts& parts, const std::string& why) const {
    api_.log->Log(LogLevel::kWarn, "backup.inconsistent", {{"name", order_.name}, {"text", why}});
    ops::Backup backup = Outcomes(parts);
    backup.warning = why + "; repeat the backup later";
    return ConflictIfError(std::move(backup));
  }

  const ApiOptions& api_;
  const Request& request_;
  const BackupOrder& order_;
};

Result<ops::Backup> MakeBackup(const ApiOptions& api, const Call<ops::CreateBackup>& call) {
  // It replaces the one that an admin may be fetching.
  if (call.body.temporary && call.request.below_admin)
    return Fail(403, "temporary: the role admin is needed, which alone can fetch such a backup");
  const BackupOrder order{RandomUint64(), call.body.name, call.body.temporary};
  return ClusterBackup(api, call.request, order).Run();
}

// --- temporary backups ---

Result<ops::Bytes> ReadOwnBackup(const ApiOptions& api, const Call<ops::ReadBackup>& call) {
  const ops::ReadBackup::Parameters& asked = call.parameters;
  ASSIGN_OR_RETURN(std::string piece,
                   api.settings->ReadBackup(asked.name, asked.file, asked.offset));
  return Response{.body = std::move(piece),
                  .content_type = std::string(ops::ReadBackup::endpoint().content_type)};
}

Result<ops::Bytes> ReadBackupOfNode(const ApiOptions& api, const Call<ops::ReadBackup>& call) {
  const std::string node = call.parameters.node.value_or(api.node_name());
  if (node == api.node_name()) return ReadOwnBackup(api, call);
  PeerAnswers other;
  if (!node.empty()) other = AskPeers(api.peers, call.request, {call.request.who, node});
  if (!other.silent.empty()) return Fail(503, "the node does not answer");
  if (other.answers.empty()) return Fail(404, "the cluster has no such node");
  Response& response = other.answers.front().response;
  if (response.status == 200) response.content_type = ops::ReadBackup::endpoint().content_type;
  return std::move(response);
}

Result<ops::BackupPart> RemoveOwnBackup(const ApiOptions& api,
                                        const Call<ops::DeleteBackup>& call) {
  RETURN_IF_ERROR(api.settings->RemoveBackup(call.parameters.name));
  return ops::BackupPart{{.done = true}};
}

Result<ops::Backup> RemoveAllBackups(const ApiOptions& api, const Call<ops::DeleteBackup>& call) {
  return ConflictIfError(RunOnAllNodes(api, call, RemoveOwnBackup(api, call), FillBackupRow));
}

}  // namespace

void AddBackupRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::CreateBackup>(&api, MakeBackup);
  router->Add<ops::BackUpNode>(&api, BackUpForLeader);
  router->Add<ops::ReadBackup>(&api, ReadOwnBackup, ReadBackupOfNode);
  router->Add<ops::DeleteBackup>(&api, RemoveOwnBackup, RemoveAllBackups);
}

}  // namespace skein::admin

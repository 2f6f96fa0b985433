// Requests that make, read and remove backups.
//
// Purpose: the node that is asked leads all nodes through the steps of a BackupStore, so that the
// backup shows one moment (docs/adr/0053). Thread: any of the API's.
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/gather.h"
#include "broker/admin/settings/settings.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

constexpr std::array<std::string_view, 5> kBackupStepNames = {"prepare", "pause", "resume",
                                                              "finish", "abort"};

// --- one node's part ---

// Grows with each change of a partition's owner.
uint64_t SumOfEpochs(const ApiOptions& api) {
  uint64_t sum = 0;
  for (const PlacedPartition& each : api.node->Table().value_or(std::vector<PlacedPartition>()))
    sum += each.row.epoch;
  return sum;
}

Response RunBackupStep(const ApiOptions& api, BackupStep step, const BackupOrder& order) {
  const absl::StatusOr<BackupResult> made = api.settings->Backup(step, order);
  if (absl::IsInvalidArgument(made.status())) return Fail(made.status());
  if (!made.ok())
    return Ok({{"done", false}, {"error", std::string(made.status().message())}}, 409);
  if (step != BackupStep::kFinish) return Ok({{"epochs", SumOfEpochs(api)}});
  return Ok({{"done", true}, {"path", made->path}, {"bytes", made->bytes}, {"files", made->files}});
}

// A step's request has no field "name", so that a release without steps answers it with 400.
Json BodyOfBackupStep(BackupStep step, const BackupOrder& order) {
  Json body = {{"step", kBackupStepNames[static_cast<size_t>(step)]}, {"id", order.id}};
  if (step == BackupStep::kPrepare)
    body.update({{"backup", order.name}, {"temporary", order.temporary}});
  return body;
}

Response AnswerBackupStep(const ApiOptions& api, const Json& body) {
  const auto step = ParseEnum<BackupStep>(StringOf(body, "step"), kBackupStepNames);
  if (!step) return Fail(400, "step: this release does not know it");
  return RunBackupStep(api, *step,
                       {CountOf(body, "id"), StringOf(body, "backup"),
                        body.value("temporary", Json()) == Json(true)});
}

// All steps, without waiting for another node.
Response BackUpAlone(const ApiOptions& api, const BackupOrder& order) {
  for (const BackupStep step : {BackupStep::kPrepare, BackupStep::kPause, BackupStep::kResume}) {
    if (Response response = RunBackupStep(api, step, order); response.status != 200)
      return response;
  }
  return RunBackupStep(api, BackupStep::kFinish, order);
}

// --- the node that leads ---

class ClusterBackup {
 public:
  ClusterBackup(const ApiOptions& api, const Request& request, const BackupOrder& order)
      : api_(api), request_(request), order_(order) {}

  Response Run() const {
    Response mine = RunBackupStep(api_, BackupStep::kPrepare, order_);
    if (mine.status == 400) return mine;
    Parts prepared = AskOthers(BackupStep::kPrepare, mine);
    if (absl::c_any_of(prepared.parts, [](const Part& part) { return part.status == 409; }))
      return Failure(std::move(prepared));
    if (!AllAgree(prepared)) return RunApart(prepared);
    const Parts paused = RunOnAll(BackupStep::kPause);
    const Parts resumed = AllAgree(paused) ? RunOnAll(BackupStep::kResume) : paused;
    if (!AllAgree(resumed)) {
      RunOnAll(BackupStep::kAbort);
      return Failure(resumed);
    }
    const Parts parts = RunOnAll(BackupStep::kFinish);
    const bool moved = HaveOtherEpochs(paused, prepared.parts.front());
    // Whoever fetches a temporary backup compares the tables of partitions in its files.
    if (!moved || order_.temporary) return AnswerOfNodes(parts);
    return WithWarning(parts, "partitions were moving, so their sessions can be missing");
  }

 private:
  static bool AllAgree(const Parts& parts) {
    return parts.silent.empty() &&
           absl::c_all_of(parts.parts, [](const Part& part) { return part.status == 200; });
  }
  static bool HaveOtherEpochs(const Parts& parts, const Part& first) {
    return absl::c_any_of(parts.parts, [&first](const Part& part) {
      return CountOf(*part.json, "epochs") != CountOf(*first.json, "epochs");
    });
  }

  // No node keeps a copy.
  static Response Failure(Parts parts) {
    for (Part& part : parts.parts) {
      if (std::exchange(part.status, 409) != 409) *part.json = {{"done", false}};
    }
    if (parts.silent.empty()) return AnswerOfNodes(parts);
    return AnswerOfNodes(
        parts, {{"error", "nodes did not answer in time: " + absl::StrJoin(parts.silent, ", ")}});
  }

  Parts AskOthers(BackupStep step, const Response& mine) const {
    Request question = request_;
    question.body = TextOf(BodyOfBackupStep(step, order_));
    const bool slow = step == BackupStep::kPrepare || step == BackupStep::kFinish;
    question.patience_ms = slow ? kLongPatienceMs : kBackupPauseMs;
    // The others need not pause for a backup that has failed here.
    const bool needless = step == BackupStep::kPause && mine.status != 200;
    return Gather(question, needless ? nullptr : api_.peers, api_.node_name(), mine);
  }
  Parts RunOnAll(BackupStep step) const {
    return AskOthers(step, RunBackupStep(api_, step, order_));
  }

  // A node is silent, or its release knows no steps. Each node then makes its copy when it is
  // asked.
  Response RunApart(const Parts& prepared) const {
    Request question = request_;
    question.patience_ms = kLongPatienceMs;
    Parts parts = Gather(question, api_.peers, api_.node_name(), BackUpAlone(api_, order_));
    for (const std::string& node : prepared.silent) {
      if (!absl::c_linear_search(parts.silent, node)) parts.silent.push_back(node);
    }
    return WithWarning(parts,
                       absl::StrCat(prepared.silent.empty() ? "a node runs an older release"
                                                            : "a node did not answer",
                                    ", so messages that were moving between nodes can be missing"));
  }

  Response WithWarning(const Parts& parts, const std::string& why) const {
    api_.log->Log(LogLevel::kWarn, "backup.inconsistent", {{"name", order_.name}, {"text", why}});
    return AnswerOfNodes(parts, {{"warning", why + "; repeat the backup later"}});
  }

  const ApiOptions& api_;
  const Request& request_;
  const BackupOrder& order_;
};

Reply MakeBackup(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto body, BodyOf(request));
  if (request.from_node && !body.contains("name")) return AnswerBackupStep(api, body);
  if (!body.contains("name") || !body["name"].is_string())
    return Fail(400, "name: of the backup, a text");
  const Json temporary = body.value("temporary", Json(false));
  if (!temporary.is_boolean()) return Fail(400, "temporary: true or false");
  // It replaces the one that an admin may be fetching.
  if (temporary.get<bool>() && request.below_admin)
    return Fail(403, "temporary: the role admin is needed, which alone can fetch such a backup");
  const BackupOrder order{RandomUint64(), StringOf(body, "name"), temporary.get<bool>()};
  return request.from_node ? BackUpAlone(api, order) : ClusterBackup(api, request, order).Run();
}

Reply ReadBackup(const ApiOptions& api, const Request& request, const std::string& name) {
  const std::string node = ParameterOf(request, "node").value_or(api.node_name());
  uint64_t offset = 0;
  if (!absl::SimpleAtoi(ParameterOf(request, "offset").value_or("0"), &offset))
    return Fail(400, "offset: a number of bytes");
  Response response;
  if (node == api.node_name()) {
    ASSIGN_OR_RETURN(response.body, api.settings->ReadBackup(
                                        name, ParameterOf(request, "file").value_or(""), offset));
  } else {
    PeerAnswers other;
    if (api.peers != nullptr && !request.from_node && !node.empty())
      other = api.peers->Ask(request, node);
    if (!other.silent.empty()) return Fail(503, "the node does not answer");
    if (other.answers.empty()) return Fail(404, "the cluster has no such node");
    response = std::move(other.answers.front().response);
  }
  if (response.status == 200) response.content_type = "application/octet-stream";
  return response;
}

Response RemoveBackup(const ApiOptions& api, const Request& request, const std::string& name) {
  const absl::Status status = api.settings->RemoveBackup(name);
  return OnAll(api, request, status.ok() ? Ok({{"done", true}}) : Fail(status));
}

}  // namespace

void AddBackupRoutes(const ApiOptions& api, Router* router) {
  router->Add("POST", "/api/v1/backup", Role::kOperate, {}, &api, MakeBackup);
  router->Add("GET", "/api/v1/backup/{name}", Role::kAdmin, {"node", "file", "offset"}, &api,
              ReadBackup);
  router->Add("DELETE", "/api/v1/backup/{name}", Role::kAdmin, {}, &api, RemoveBackup);
}

}  // namespace skein::admin

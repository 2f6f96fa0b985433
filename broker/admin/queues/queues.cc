// Lists, purges, replays and drops the jobs of declared queues.
//
// Purpose: what is below /api/v1/queues/{name}; any node answers for the whole cluster. Thread: any
// of the API's.
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "broker/admin/clients/clients.h"
#include "broker/admin/queues/job_sources.h"
#include "broker/admin/queues/queue_survey.h"
#include "broker/admin/stored/owner.h"
#include "broker/admin/stored/routes.h"
#include "broker/admin/stored/session_source.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::admin {
namespace {

uint64_t TotalOfJobs(const ops::WorkQueue& queue, JobList list) {
  if (list == JobList::kWaiting) return queue.waiting.value_or(0) + queue.assigned.value_or(0);
  return (list == JobList::kRunning ? queue.running : queue.dead_letters).value_or(0);
}

template <class Op, JobList kList>
Result<ops::Jobs> ListJobsOfCluster(const ApiOptions& api, const Call<Op>& call) {
  const ops::JobListOperation::Parameters& asked = call.parameters;
  const Result<ops::JobsOfNode> mine = FindOwnJobs(api, asked, kList);
  if (mine.status() == 400) return mine.ToResponse();
  ASSIGN_OR_RETURN(const JobCursor cursor, ReadJobCursor(asked.cursor));
  ASSIGN_OR_RETURN(const ops::WorkQueue queue, SurveyQueue(api, call.request, asked.name));
  const bool stored = kList != JobList::kRunning;
  const auto& in_queue = kList == JobList::kDead ? queue.dead_letters : queue.waiting;
  if (stored && !in_queue) return QueueNotServed(queue);
  PartsFor<Op> parts = GatherParts(api, call, mine, PatienceFor(asked));
  parts.CountFailuresAsSilent();
  std::vector<ops::JobsOfNode> found;
  bool has_read_queue = false;
  for (auto& [node, response, part] : parts.answers) {
    if (!part) continue;
    has_read_queue |= part->has_queue == true;
    found.push_back(*std::move(part));
  }
  if (stored && *in_queue > 0 && cursor[kJobsInQueue] && !has_read_queue) return QueueIsAway();
  ops::Jobs page = MergeJobs(found, cursor, kList, asked.limit, TotalOfJobs(queue, kList));
  page.silent_nodes = parts.silent;
  return page;
}

template <class Op, JobList kList>
void AddJobList(const ApiOptions& api, Router* router) {
  const auto own_jobs = [](const ApiOptions& own, const Call<Op>& call) {
    return FindOwnJobs(own, call.parameters, kList);
  };
  router->Add<Op>(&api, own_jobs, ListJobsOfCluster<Op, kList>);
}

Response EmptyJobList(const ApiOptions& api, const Request& asked, const ops::WorkQueue& queue,
                      JobList list) {
  const std::string id = SessionOfQueue(queue.name, list);
  const absl::Status mine = api.clients->EndSession(id);
  if (mine.ok()) return {};
  const Response answer =
      FirstOf(api, RequestInsteadOf<ops::DeleteSession>(asked, {id}), Fail(mine));
  return answer.status == 404 ? QueueNotServed(queue) : answer;
}

Result<ops::None> PurgeOwnWorkers(const ApiOptions& api, const Call<ops::PurgeQueue>& call) {
  if (api.queues != nullptr) {
    RETURN_IF_ERROR(api.queues->Purge(call.parameters.name));
  }
  return ops::None();
}

// Returns the nodes that have not begun to.
ops::Texts PurgeAllWorkers(const ApiOptions& api, const Call<ops::PurgeQueue>& call) {
  PartsFor<ops::PurgeQueue> parts = GatherParts(api, call, PurgeOwnWorkers(api, call));
  parts.CountFailuresAsSilent();
  return parts.silent;
}

// Jobs move between the queue and its workers, so the workers are purged before and after it.
Result<ops::PurgedJobs> PurgeWholeQueue(const ApiOptions& api, const Call<ops::PurgeQueue>& call) {
  ASSIGN_OR_RETURN(const auto queue, SurveyQueue(api, call.request, call.parameters.name));
  if (!queue.waiting) return QueueNotServed(queue);
  PurgeAllWorkers(api, call);
  const Response emptied = EmptyJobList(api, call.request, queue, JobList::kWaiting);
  if (emptied.status != 200) return emptied;
  return ops::PurgedJobs{TotalOfJobs(queue, JobList::kWaiting), PurgeAllWorkers(api, call)};
}

absl::Status CheckLetterChoice(const Request& request, const ops::LetterChoice& choice) {
  RETURN_IF_ERROR(RefuseLetterIdInBody(request));
  if (!choice.id || shard::receipts::SequenceOf(*choice.id) != 0) return absl::OkStatus();
  return absl::InvalidArgumentError("id: the id of a dead letter, as the list shows it");
}

Result<ops::DeadJobCount> DropDeadJobs(const ApiOptions& api,
                                       const Call<ops::DeleteDeadJobs>& call) {
  const ops::DeleteDeadJobs::Parameters& asked = call.parameters;
  RETURN_IF_ERROR(CheckLetterChoice(call.request, asked));
  ASSIGN_OR_RETURN(const ops::WorkQueue queue, SurveyQueue(api, call.request, asked.name));
  if (!queue.dead_letters) return QueueNotServed(queue);
  if (*queue.dead_letters == 0 && asked.id) return NoSuchDeadLetter();
  if (*queue.dead_letters == 0) return ops::DeadJobCount{0};
  const Response answer =
      asked.id ? WithdrawAnywhere(api, call.request,
                                  {{SessionOfQueue(asked.name, JobList::kDead)}, {*asked.id}})
               : EmptyJobList(api, call.request, queue, JobList::kDead);
  if (answer.status == 200) return ops::DeadJobCount{asked.id ? 1 : *queue.dead_letters};
  if (ErrorOf(answer) == kNoSuchMessage) return NoSuchDeadLetter();
  return answer.status == 404 ? QueueNotServed(queue) : answer;
}

Result<ops::DeadJobCount> ReplayOwnDeadJobs(const ApiOptions& api,
                                            const Call<ops::ReplayDeadJobs>& call) {
  const ops::ReplayDeadJobs::Parameters& asked = call.parameters;
  if (api.queues == nullptr) return Fail(404, "this node has no queues");
  WorkQueues::Letters letters{.most = asked.limit ? *asked.limit : UINT64_MAX};
  if (asked.id) {
    SessionSource source(api, SessionOfQueue(asked.name, JobList::kDead), asked.id);
    ASSIGN_OR_RETURN(const MessageBatch found, source.Read("", 1));
    if (found.entries.empty() || found.entries[0].id != asked.id) return NoSuchDeadLetter();
    letters.only = found.entries[0].stored.sequence;
  }
  ASSIGN_OR_RETURN(const uint64_t begun, api.queues->Replay(asked.name, letters));
  return ops::DeadJobCount{begun};
}

Result<ops::DeadJobCount> ReplayDeadJobsAnywhere(const ApiOptions& api,
                                                 const Call<ops::ReplayDeadJobs>& call) {
  RETURN_IF_ERROR(CheckLetterChoice(call.request, call.parameters));
  // Earlier releases ignore a body that is no JSON.
  if (const auto body = ops::Decode<ops::Any>(call.request.body);
      body.ok() && body->json() != ops::Json::object())
    return Fail(400, "this request has no body; give a limit as ?limit=N");
  ASSIGN_OR_RETURN(const auto queue, SurveyQueue(api, call.request, call.parameters.name));
  if (!queue.owner) return QueueNotServed(queue);
  const bool none = queue.dead_letters.value_or(0) == 0;
  if (none && call.parameters.id) return NoSuchDeadLetter();
  if (none) return ops::DeadJobCount{0};
  const Response answer = AnswerOfOwner<ops::ReplayDeadJobs, ReplayOwnDeadJobs>(api, call);
  return answer.status == 404 ? QueueNotServed(queue) : answer;
}

}  // namespace

void AddQueueRoutes(const ApiOptions& api, Router* router) {
  AddQueueSurveyRoutes(api, router);
  AddJobList<ops::ListWaitingJobs, JobList::kWaiting>(api, router);
  AddJobList<ops::ListRunningJobs, JobList::kRunning>(api, router);
  AddJobList<ops::ListDeadJobs, JobList::kDead>(api, router);
  router->Add<ops::PurgeQueue>(&api, PurgeOwnWorkers, PurgeWholeQueue);
  router->Add<ops::ReplayDeadJobs>(&api, ReplayOwnDeadJobs, ReplayDeadJobsAnywhere);
  router->Add<ops::DeleteDeadJobs>(&api, DropDeadJobs);
  AddSessionQueueRoutes(api, router);
  AddDeadLetterRoutes(api, router);
  AddRetainedRoutes(api, router);
  AddPendingRoutes(api, router);
  AddStreamRoutes(api, router);
}

}  // namespace skein::admin

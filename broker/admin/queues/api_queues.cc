// The admin API's requests about declared queues.
//
// Purpose: /api/v1/queues and what is below it; any node answers for the whole cluster. Thread: any
// of the API's. Limits: kMostJobs rows, for which a node reads kMostWorkersRead workers' queues.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "broker/admin/api.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/gather.h"
#include "broker/admin/queues/queue_survey.h"
#include "broker/base/base64.h"
#include "broker/base/cluster_version.h"
#include "broker/base/status.h"
#include "broker/session/job_labels.h"
#include "broker/session/queue_ids.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::admin {
namespace {

constexpr size_t kUsualJobs = 20;
constexpr size_t kMostJobs = 100;
constexpr size_t kMostWorkersRead = 8;
constexpr size_t kMostPagesRead = 32;

enum class JobList : uint8_t { kWaiting, kRunning, kDead };

std::string SessionOfQueue(const std::string& name, JobList list) {
  const std::string id = std::string(session::kQueueIdPrefix) + name;
  return list == JobList::kDead ? session::DeadLettersIdOf(id) : id;
}

Json JobJson(const inspect::WorkerJob& job) {
  const mqtt::Message& message = *job.message;
  const session::JobLabels labels = session::LabelsOf(message);
  Json json;
  json["id"] = OrNull(job.id);
  json["worker"] = OrNull(job.worker);
  json["topic"] = message.topic();
  json["qos"] = static_cast<int>(job.qos);
  json["delivery"] = std::max(labels.delivery, 1U);
  json["reason"] = OrNull(std::string(labels.dead_for));
  json["received_at"] = TimeOf(message.received_at());
  json["payload_bytes"] = message.payload().size();
  json["payload_base64"] = Base64(message.payload().substr(0, kShownPayload));
  return json;
}

// A session that is not on this node has no messages.
absl::StatusOr<ClientQueue> PeekIfHere(const ApiOptions& api, const std::string& client_id,
                                       size_t limit, uint64_t after = 0) {
  absl::StatusOr<ClientQueue> queue = api.clients->Queue(client_id, limit, after);
  if (absl::IsNotFound(queue.status())) return ClientQueue();
  return queue;
}

// An ordered queue also stores the jobs that its workers run.
absl::Status AddStoredJobs(const ApiOptions& api, const std::string& client_id, size_t limit,
                           std::vector<Json>* jobs) {
  uint64_t after = 0;
  for (size_t page = 0; page < kMostPagesRead && jobs->size() < limit; ++page) {
    ASSIGN_OR_RETURN(const ClientQueue queue,
                     PeekIfHere(api, client_id, page == 0 ? limit : kMostRows, after));
    bool any_running = false;
    for (const session::StoredDelivery& each : queue.messages) {
      after = each.sequence;
      any_running |= each.packet_id != 0;
      if (!each.message || each.packet_id != 0 || jobs->size() >= limit) continue;
      const std::string id = shard::receipts::MessageId(queue.key, each.sequence, *each.message);
      jobs->push_back(JobJson({"", each.message, each.qos, id}));
    }
    if (!any_running) break;
  }
  return absl::OkStatus();
}

// Adds the jobs of the workers that have all of their assigned jobs on disk.
absl::Status AddStoredAssignments(const ApiOptions& api, const inspect::WorkQueueReport& report,
                                  const inspect::WorkQueueQuery& query, std::vector<Json>* jobs) {
  size_t reads = 0;
  for (const inspect::WorkerRow& worker : report.workers) {
    if (worker.stored == 0 || worker.stored < worker.assigned) continue;
    if (++reads > kMostWorkersRead) break;
    const inspect::ClientRow& client = worker.client;
    const auto& settings = report.queues.at(query.name).settings;
    const size_t limit = std::min<size_t>(client.inflight + query.jobs, kMostRows);
    ASSIGN_OR_RETURN(const ClientQueue queue, PeekIfHere(api, client.client_id, limit));
    for (const session::StoredDelivery& each : queue.messages) {
      const bool runs = client.connected && each.packet_id != 0;
      if (each.message && !runs && settings && settings->HasGroup(each.share.text()))
        jobs->push_back(JobJson({client.client_id, each.message, each.qos}));
    }
  }
  return absl::OkStatus();
}

// A retried job is older than the backlog, but each link that it crossed has made its time later.
Json OldestJobs(std::vector<Json> jobs, JobList list, size_t limit) {
  const auto is_retried = [list](const Json& job) {
    return list == JobList::kWaiting && CountOf(job, "delivery") > 1;
  };
  std::stable_sort(jobs.begin(), jobs.end(), [&is_retried](const Json& a, const Json& b) {
    if (is_retried(a) != is_retried(b)) return is_retried(a);
    return StringOf(a, "received_at") < StringOf(b, "received_at");
  });
  jobs.resize(std::min(jobs.size(), limit));
  Json json;
  json["messages"] = jobs;
  return json;
}

Reply JobsOfNode(const ApiOptions& api, const std::string& name, JobList list, size_t limit) {
  std::vector<Json> jobs;
  if (list != JobList::kRunning) {
    RETURN_IF_ERROR(AddStoredJobs(api, SessionOfQueue(name, list), limit, &jobs));
  }
  if (list != JobList::kDead) {
    const bool waiting = list == JobList::kWaiting;
    const inspect::WorkQueueQuery query{name, waiting ? kMostRows : 0, limit};
    ASSIGN_OR_RETURN(const auto report, ReportOnQueues(api, query));
    for (const inspect::WorkerJob& job : waiting ? report.assigned : report.running)
      jobs.push_back(JobJson(job));
    for (const inspect::WorkerJob& job : report.preferred) {
      const auto is_it = [&job](const Json& each) { return StringOf(each, "id") == job.id; };
      std::erase_if(jobs, is_it);
      if (waiting) jobs.push_back(JobJson(job));
    }
    RETURN_IF_ERROR(AddStoredAssignments(api, report, query, &jobs));
  }
  return Ok(OldestJobs(std::move(jobs), list, limit));
}

// An older release shows the jobs only as the messages of a session, and counts no deliveries.
void AddJobsOfOlderOwner(const ApiOptions& api, const Request& asked, const Json& queue,
                         std::vector<Json>* jobs) {
  const std::string id = SessionOfQueue(StringOf(queue, "name"), JobList::kWaiting);
  Request peek = RequestAbout(asked, "GET", "/api/v1/clients/{}/queue", id);
  peek.query = asked.query;
  const PeerAnswers older = api.peers->Ask(peek, StringOf(queue, "owner"));
  if (older.answers.empty()) return;
  Parts parts = Gather(peek, nullptr, older.answers[0].node, older.answers[0].response);
  for (Json& message : RowsOf(&parts, "messages")) {
    Json& job = jobs->emplace_back();
    message["delivery"] = 1;
    for (const char* const field : {"id", "worker", "topic", "qos", "delivery", "reason",
                                    "received_at", "payload_bytes", "payload_base64"})
      job[field] = message[field];
  }
}

// The error for a queue that no node stores now.
Response QueueNotServed(const ApiOptions& api, const Json& queue) {
  const auto cluster = api.node->Cluster();
  if (cluster.ok() && cluster->cluster_version.current < kWorkQueuesVersion)
    return Fail(409, "declared queues keep no jobs until `skeinmqctl cluster finalize`");
  if (queue["settings"].is_null() && queue["silent_nodes"].empty())
    return Fail(409, "the queue is no longer declared, and only its dead letters are left");
  return Fail(503, "the queue is moving, or its node does not answer; try again");
}

Reply ListQueues(const ApiOptions& api, const Request& request) {
  if (request.from_node) return QueuesOfNode(api, "");
  return Ok(SurveyQueues(api, request));
}

Reply ShowWorkQueue(const ApiOptions& api, const Request& request, const std::string& name) {
  if (request.from_node) return QueuesOfNode(api, name);
  ASSIGN_OR_RETURN(const Json queue, SurveyQueue(api, request, name));
  return Ok(queue);
}

template <JobList kList>
Reply ListJobs(const ApiOptions& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const size_t limit, LimitOf(request, kUsualJobs, kMostJobs));
  if (request.from_node) return JobsOfNode(api, name, kList, limit);
  ASSIGN_OR_RETURN(const Json queue, SurveyQueue(api, request, name));
  constexpr std::array kCounts = {"waiting", "running", "dead_letters"};  // by JobList
  const char* const count = kCounts[static_cast<size_t>(kList)];
  if (kList != JobList::kRunning && queue[count].is_null()) return QueueNotServed(api, queue);
  Parts parts =
      Gather(request, api.peers, api.node_name(), ResponseOf(JobsOfNode(api, name, kList, limit)));
  std::vector<Json> jobs = RowsOf(&parts, "messages");
  AddFailures(&parts);
  for (const Part& part : parts.parts) {
    if (part.status == 404 && kList == JobList::kWaiting && part.node == StringOf(queue, "owner"))
      AddJobsOfOlderOwner(api, request, queue, &jobs);
  }
  Json json = OldestJobs(std::move(jobs), kList, limit);
  const uint64_t assigned = kList == JobList::kWaiting ? CountOf(queue, "assigned") : 0;
  json["total"] = std::max<uint64_t>(CountOf(queue, count) + assigned, json["messages"].size());
  json["silent_nodes"] = parts.silent;
  return Ok(json);
}

// Every release knows the request that ends a session. `done` is the answer if it succeeds.
Response EmptyJobList(const ApiOptions& api, const Request& asked, const Json& queue, JobList list,
                      const Json& done) {
  const std::string id = SessionOfQueue(StringOf(queue, "name"), list);
  const absl::Status mine = api.clients->EndSession(id);
  if (mine.ok()) return Ok(done);
  Response answer = FirstOf(RequestAbout(asked, "DELETE", "/api/v1/clients/{}/session", id),
                            api.peers, Fail(mine));
  if (answer.status == 200) return Ok(done);
  if (answer.status == 404) return QueueNotServed(api, queue);
  return answer;
}

Response PurgeWorkersOfNode(const ApiOptions& api, const std::string& name) {
  const absl::Status begun = api.queues == nullptr ? absl::OkStatus() : api.queues->Purge(name);
  return begun.ok() ? Ok(Json::object()) : Fail(begun);
}

// Returns the nodes that have not begun to.
std::vector<std::string> PurgeWorkers(const ApiOptions& api, const Request& request,
                                      const std::string& name) {
  Parts parts = Gather(request, api.peers, api.node_name(), PurgeWorkersOfNode(api, name));
  AddFailures(&parts);
  return parts.silent;
}

// Jobs move between the queue and its workers, so the workers are purged before and after it.
Reply PurgeQueue(const ApiOptions& api, const Request& request, const std::string& name) {
  if (request.from_node) return PurgeWorkersOfNode(api, name);
  ASSIGN_OR_RETURN(const Json queue, SurveyQueue(api, request, name));
  if (queue["waiting"].is_null()) return QueueNotServed(api, queue);
  PurgeWorkers(api, request, name);
  Response emptied = EmptyJobList(api, request, queue, JobList::kWaiting, Json::object());
  if (emptied.status != 200) return emptied;
  return Ok({{"purged", CountOf(queue, "waiting") + CountOf(queue, "assigned")},
             {"silent_nodes", PurgeWorkers(api, request, name)}});
}

Reply DropDeadJobs(const ApiOptions& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const Json queue, SurveyQueue(api, request, name));
  if (queue["dead_letters"].is_null()) return QueueNotServed(api, queue);
  const uint64_t letters = CountOf(queue, "dead_letters");
  const Json done = {{"dead_letters", letters}};
  return letters == 0 ? Ok(done) : EmptyJobList(api, request, queue, JobList::kDead, done);
}

Response ReplayOnNode(const ApiOptions& api, const std::string& name, uint64_t most) {
  if (api.queues == nullptr) return Fail(404, "this node has no queues");
  const absl::StatusOr<uint64_t> letters = api.queues->Replay(name, most);
  return letters.ok() ? Ok({{"dead_letters", *letters}}) : Fail(letters.status());
}

Reply ReplayDeadJobs(const ApiOptions& api, const Request& request, const std::string& name) {
  ASSIGN_OR_RETURN(const size_t most, LimitOf(request, SIZE_MAX, UINT32_MAX));
  if (!request.body.empty() && Json::parse(request.body, nullptr, false) != Json::object())
    return Fail(400, "this request has no body; give a limit as ?limit=N");
  if (request.from_node) return ReplayOnNode(api, name, most);
  ASSIGN_OR_RETURN(const Json queue, SurveyQueue(api, request, name));
  if (queue["owner"].is_null()) return QueueNotServed(api, queue);
  if (CountOf(queue, "dead_letters") == 0) return Ok({{"dead_letters", 0}});
  Response answer = FirstOf(request, api.peers, ReplayOnNode(api, name, most));
  if (answer.status == 404) return QueueNotServed(api, queue);
  return answer;
}

}  // namespace

void AddQueueRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/queues", Role::kRead, {}, &api, ListQueues);
  router->Add("GET", "/api/v1/queues/{name}", Role::kRead, {}, &api, ShowWorkQueue);
  router->Add("GET", "/api/v1/queues/{name}/waiting", Role::kRead, {"limit"}, &api,
              &ListJobs<JobList::kWaiting>);
  router->Add("GET", "/api/v1/queues/{name}/running", Role::kRead, {"limit"}, &api,
              &ListJobs<JobList::kRunning>);
  router->Add("GET", "/api/v1/queues/{name}/dead", Role::kRead, {"limit"}, &api,
              &ListJobs<JobList::kDead>);
  router->Add("DELETE", "/api/v1/queues/{name}/waiting", Role::kAdmin, {}, &api, PurgeQueue);
  router->Add("POST", "/api/v1/queues/{name}/dead/replay", Role::kOperate, {"limit"}, &api,
              ReplayDeadJobs);
  router->Add("DELETE", "/api/v1/queues/{name}/dead", Role::kAdmin, {}, &api, DropDeadJobs);
}

}  // namespace skein::admin

#include "broker/admin/queues/queue_survey.h"

#include <algorithm>
#include <array>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/gather.h"
#include "broker/base/status.h"
#include "broker/session/job_labels.h"
#include "broker/session/queue_ids.h"

namespace skein::admin {
namespace {

Json QueueSettingsJson(const DeclaredQueue& queue) {
  constexpr std::array kDropWords = {"default", "newest", "oldest"};
  constexpr std::array kWhenFullWords = {"default", "drop", "refuse"};
  Json json;
  json["from"] = queue.from;
  json["max_messages"] = queue.max_messages;
  json["max_bytes"] = queue.max_bytes;
  json["queue_drop"] = kDropWords[static_cast<size_t>(queue.queue_drop)];
  json["when_full"] = kWhenFullWords[static_cast<size_t>(queue.when_full)];
  json["queue_qos0"] = queue.queue_qos0 || queue.upgrade_qos0;
  json["upgrade_qos0"] = queue.upgrade_qos0;
  json["max_deliveries"] = queue.max_deliveries == UINT32_MAX ? Json() : Json(queue.max_deliveries);
  json["ack_deadline_seconds"] = queue.ack_deadline_seconds;
  json["window"] = queue.window;
  return json;
}

// What this node does not know is null.
Json WorkQueueJson(const std::string& name, const inspect::WorkQueueFigures& queue,
                   const std::string& node) {
  const inspect::ClientRow stored = queue.session.value_or(inspect::ClientRow());
  const auto if_stored = [&](uint64_t count) {
    return queue.session || count > 0 ? Json(count) : Json();
  };
  const auto if_declared = [&](uint64_t count) { return queue.settings ? Json(count) : Json(); };
  Json json;
  json["name"] = name;
  json["owner"] = queue.session ? Json(node) : Json();
  json["worker_filter"] = OrNull(queue.settings ? queue.settings->Group() : stored.worker_filter);
  json["tenant_worker_filter"] = OrNull(stored.tenant_worker_filter);
  json["waiting"] = if_stored(stored.queued_messages);
  json["waiting_bytes"] = if_stored(stored.queued_bytes);
  json["waiting_since"] = TimeOf(stored.queued_since);
  json["assigned"] = if_declared(queue.assigned);
  json["running"] = if_declared(queue.running);
  json["dead_letters"] = if_stored(queue.dead_letters);
  json["dropped"] = if_stored(stored.dropped_messages);
  json["workers"] = if_declared(queue.workers);
  for (size_t i = 0; i < queue.outcomes.size(); ++i)
    json[std::string(shard::kJobOutcomeNames[i]) + "_total"] = if_declared(queue.outcomes[i]);
  json["paused"] = queue.settings ? Json(queue.settings->paused) : Json();
  json["ordered"] = queue.settings ? Json(queue.ordered) : Json();
  json["settings"] = queue.settings ? QueueSettingsJson(*queue.settings) : Json();
  return json;
}

Json QueueWorkerJson(const inspect::WorkerRow& row, const ClusterStatus& cluster) {
  Json json;
  json["client_id"] = row.client.client_id;
  json["node"] = row.client.connected ? NodeJson(row.client.node, cluster) : Json();
  json["connected"] = row.client.connected;
  json["subscribed"] = row.subscribed;
  json["username"] = OrNull(row.client.user_name);
  json["address"] = OrNull(row.client.address);
  json["running"] = row.running;
  json["assigned"] = row.assigned;
  return json;
}

Json HoldUpJson(const shard::groups::HoldUp& hold_up) {
  constexpr std::array kCauses = {"retry", "unfinished", "window_full", "no_worker"};
  const mqtt::Message* const job = hold_up.job.get();
  Json json;
  json["cause"] = kCauses[static_cast<size_t>(hold_up.cause)];
  json["worker"] = OrNull(hold_up.worker);
  json["topic"] = job == nullptr ? Json() : Json(job->topic());
  json["delivery"] = job == nullptr ? Json() : Json(session::NumberOfDelivery(*job));
  json["since"] = TimeOf(hold_up.since);
  json["lanes"] = hold_up.lanes;
  return json;
}

// An older release lists a queue only as a session.
void AddQueuesOfOlderNode(const ApiOptions& api, const Request& asked, const std::string& node,
                          std::vector<Json>* rows) {
  Request list = RequestAbout(asked, "GET", "/api/v1/clients", "");
  list.query.emplace("prefix", session::kQueueIdPrefix);
  list.query.emplace("limit", std::to_string(kMostRows));
  const PeerAnswers older = api.peers->Ask(list, node);
  if (older.answers.empty()) return;
  Parts parts = Gather(list, nullptr, node, older.answers[0].response);
  for (const Json& client : RowsOf(&parts, "clients")) {
    const std::string id = StringOf(client, "client_id");
    if (!session::IsQueueId(id)) continue;
    inspect::ClientRow stored;
    stored.queued_messages = CountOf(client, "queued_messages");
    stored.queued_bytes = CountOf(client, "queued_bytes");
    stored.dropped_messages = CountOf(client, "dropped_messages");
    stored.worker_filter = StringOf(client, "worker_filter");
    inspect::WorkQueueFigures queue;
    queue.session = std::move(stored);
    rows->push_back(WorkQueueJson(std::string(session::QueueNameOf(id)), queue, node));
    rows->back()["waiting_since"] = OrNull(StringOf(client, "queued_since"));
  }
}

// Counts of workers add up. For the other fields, the owner's value comes first.
void AddPartOfQueue(const Json& part, Json* sum) {
  constexpr auto kSummed =
      std::to_array<std::string_view>({"assigned", "running", "workers", "done_total",
                                       "retried_total", "dead_total", "qos0_dropped_total"});
  const bool of_owner = !StringOf(part, "owner").empty();
  for (const auto& field : part.items()) {
    Json& known = (*sum)[field.key()];
    if (field.value().is_null()) continue;
    if (std::find(kSummed.begin(), kSummed.end(), field.key()) != kSummed.end()) {
      known = CountOf(*sum, field.key().c_str()) + CountOf(part, field.key().c_str());
    } else if (of_owner || known.is_null()) {
      known = field.value();
    }
  }
}

std::map<std::string, Json> QueuesByName(const ApiOptions& api, const Request& asked,
                                         Parts* parts) {
  std::vector<Json> rows = RowsOf(parts, "queues");
  AddRefusals(parts);
  for (const Part& part : parts->parts) {
    if (part.status != 404 || api.peers == nullptr) continue;
    parts->silent.push_back(part.node);
    AddQueuesOfOlderNode(api, asked, part.node, &rows);
  }
  std::map<std::string, Json> queues;
  for (const Json& row : rows)
    AddPartOfQueue(row, &queues[StringOf(row, "name")]);
  // The owner counts the drops at the queue's bounds, and any node those of QoS 0.
  for (auto& [name, queue] : queues) {
    if (const uint64_t qos0 = CountOf(queue, "qos0_dropped_total"); qos0 > 0)
      queue["dropped"] = CountOf(queue, "dropped") + qos0;
  }
  return queues;
}

}  // namespace

absl::StatusOr<inspect::WorkQueueReport> ReportOnQueues(const ApiOptions& api,
                                                        const inspect::WorkQueueQuery& query) {
  if (api.queues == nullptr) return inspect::WorkQueueReport();
  return api.queues->Report(query);
}

Reply QueuesOfNode(const ApiOptions& api, const std::string& name) {
  const inspect::WorkQueueQuery query{.name = name, .workers = kMostRows};
  ASSIGN_OR_RETURN(const auto report, ReportOnQueues(api, query));
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  Json json = {
      {"queues", Json::array()}, {"worker_list", Json::array()}, {"hold_ups", Json::array()}};
  for (const auto& [each, queue] : report.queues) {
    if (name.empty() || each == name)
      json["queues"].push_back(WorkQueueJson(each, queue, api.node_name()));
  }
  for (size_t i = 0; i < std::min(report.workers.size(), kMostRows); ++i)
    json["worker_list"].push_back(QueueWorkerJson(report.workers[i], cluster));
  for (size_t i = 0; i < std::min(report.hold_ups.size(), kMostRows); ++i)
    json["hold_ups"].push_back(HoldUpJson(report.hold_ups[i]));
  return Ok(json);
}

Json SurveyQueues(const ApiOptions& api, const Request& asked) {
  Parts parts = Gather(asked, api.peers, api.node_name(), ResponseOf(QueuesOfNode(api, "")));
  Json json = {{"queues", Json::array()}};
  for (auto& [name, queue] : QueuesByName(api, asked, &parts))
    json["queues"].push_back(std::move(queue));
  json["silent_nodes"] = parts.silent;
  return json;
}

absl::StatusOr<Json> SurveyQueue(const ApiOptions& api, const Request& asked,
                                 const std::string& name) {
  const Request show = RequestAbout(asked, "GET", "/api/v1/queues/{}", name);
  const Reply mine = QueuesOfNode(api, name);
  Parts parts = Gather(show, api.peers, api.node_name(), ResponseOf(mine));
  Json json = QueuesByName(api, asked, &parts)[name];
  if (json.is_null()) {
    if (!mine.ok()) return mine.status();
    const char* const hint = session::IsQueueId(name) ? "; give its name without $queue/" : "";
    return absl::NotFoundError("there is no queue '" + name + "'" + hint);
  }
  std::vector<Json> workers = RowsOf(&parts, "worker_list");
  std::sort(workers.begin(), workers.end(), [](const Json& a, const Json& b) {
    return StringOf(a, "client_id") < StringOf(b, "client_id");
  });
  workers.resize(std::min(workers.size(), kMostRows));
  json["worker_list"] = workers;
  json["hold_ups"] = RowsOf(&parts, "hold_ups");
  json["silent_nodes"] = parts.silent;
  return json;
}

Request RequestAbout(const Request& asked, const char* method, const char* path,
                     const std::string& name) {
  const std::string segment = absl::StrReplaceAll(name, {{"%", "%25"}, {"/", "%2F"}});
  Request request = asked;
  request.method = method;
  request.path = absl::StrReplaceAll(path, {{"{}", segment}});
  request.query.clear();
  request.body.clear();
  return request;
}

}  // namespace skein::admin

#include "broker/admin/queues/queue_survey.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "broker/admin/cluster/node.h"
#include "broker/admin/stored/routes.h"
#include "broker/session/job_labels.h"
#include "broker/session/queue_ids.h"

namespace skein::admin {
namespace {

using QueueParts = NodeAnswers<ops::QueuesOfNode>;

ops::QueueSettings QueueSettingsOf(const DeclaredQueue& queue) {
  ops::QueueSettings settings{
      .from = queue.from,
      .max_messages = queue.max_messages,
      .max_bytes = queue.max_bytes,
      .queue_drop = std::string(kQueueDropWords[static_cast<size_t>(queue.queue_drop)]),
      .when_full = std::string(kWhenFullWords[static_cast<size_t>(queue.when_full)]),
      .queue_qos0 = queue.queue_qos0 || queue.upgrade_qos0,
      .upgrade_qos0 = queue.upgrade_qos0,
      .ack_deadline_seconds = queue.ack_deadline_seconds,
      .window = queue.window};
  if (queue.max_deliveries != UINT32_MAX) settings.max_deliveries = queue.max_deliveries;
  if (queue.order != QueueOrder::kDefault)
    settings.order = kQueueOrderWords[static_cast<size_t>(queue.order)];
  return settings;
}

// What this node does not know is null.
ops::WorkQueue WorkQueueOf(const std::string& name, const inspect::WorkQueueFigures& figures,
                           const std::string& node) {
  const auto total = [&](shard::JobOutcome of) {
    return figures.outcomes[static_cast<size_t>(of)];
  };
  ops::WorkQueue queue{.name = name};
  if (figures.session || figures.dead_letters > 0) queue.dead_letters = figures.dead_letters;
  if (const std::optional<inspect::ClientRow>& stored = figures.session) {
    queue.owner = node;
    queue.worker_filter = ops::OrNull(stored->worker_filter);
    queue.tenant_worker_filter = ops::OrNull(stored->tenant_worker_filter);
    queue.waiting = stored->queued_messages;
    queue.waiting_bytes = stored->queued_bytes;
    queue.waiting_since = ops::TimeOrNull(stored->queued_since);
    queue.dropped = stored->dropped_messages;
  }
  if (!figures.settings) return queue;
  queue.worker_filter = figures.settings->Group();
  queue.assigned = figures.assigned;
  queue.running = figures.running;
  queue.workers = figures.workers;
  queue.done_total = total(shard::JobOutcome::kDone);
  queue.retried_total = total(shard::JobOutcome::kRetried);
  queue.dead_total = total(shard::JobOutcome::kDead);
  queue.qos0_dropped_total = total(shard::JobOutcome::kQos0Dropped);
  queue.paused = figures.settings->paused;
  queue.ordered = figures.ordered;
  queue.settings = QueueSettingsOf(*figures.settings);
  return queue;
}

ops::QueueWorker QueueWorkerOf(const inspect::WorkerRow& row, const ops::Cluster& cluster) {
  ops::QueueWorker worker{.client_id = row.client.client_id,
                          .connected = row.client.connected,
                          .subscribed = row.subscribed,
                          .username = ops::OrNull(row.client.user_name),
                          .address = ops::OrNull(row.client.address),
                          .running = row.running,
                          .assigned = row.assigned};
  if (worker.connected) worker.node = NameOfNode(row.client.node, cluster);
  return worker;
}

ops::HoldUp HoldUpRowOf(const shard::jobs::HoldUp& hold_up) {
  ops::HoldUp row{.cause = std::string(ops::kHoldUpCauses[static_cast<size_t>(hold_up.cause)]),
                  .worker = ops::OrNull(hold_up.worker),
                  .since = {hold_up.since},
                  .lanes = hold_up.lanes};
  if (!hold_up.job) return row;
  row.topic = std::string(hold_up.job->topic());
  row.delivery = session::NumberOfDelivery(*hold_up.job);
  return row;
}

// With a name, the part has only that queue, and its workers.
absl::StatusOr<ops::QueuesOfNode> OwnPartOfQueues(const ApiOptions& api, const std::string& name) {
  ASSIGN_OR_RETURN(const auto report, ReportOnQueues(api, {.name = name, .workers = kMostRows}));
  ASSIGN_OR_RETURN(const ops::Cluster cluster, api.node->Cluster());
  ops::QueuesOfNode part;
  for (const auto& [each, figures] : report.queues) {
    if (name.empty() || each == name)
      part.queues.push_back(WorkQueueOf(each, figures, api.node_name()));
  }
  for (size_t i = 0; i < std::min(report.workers.size(), kMostRows); ++i)
    part.worker_list.push_back(QueueWorkerOf(report.workers[i], cluster));
  for (size_t i = 0; i < std::min(report.hold_ups.size(), kMostRows); ++i)
    part.hold_ups.push_back(HoldUpRowOf(report.hold_ups[i]));
  return part;
}

Result<ops::QueuesOfNode> AsPartOfQueues(absl::StatusOr<ops::QueuesOfNode> part) {
  if (!part.ok()) return part.status();
  return *std::move(part);
}

// Counts of workers add up. For the other fields, the owner's value comes first.
void AddPartOfQueue(const ops::WorkQueue& part, ops::WorkQueue* sum) {
  using Queue = ops::WorkQueue;
  const auto add = [](const ops::Nullable<uint64_t>& count, ops::Nullable<uint64_t>* known) {
    if (count) *known = known->value_or(0) + *count;
  };
  const auto take = [&part](const auto& value, auto* known) {
    if (value && (part.owner || !*known)) *known = value;
  };
  const auto take_fields = [&](auto... field) { (take(part.*field, &(sum->*field)), ...); };
  sum->name = part.name;
  for (const auto count : {&Queue::assigned, &Queue::running, &Queue::workers, &Queue::done_total,
                           &Queue::retried_total, &Queue::dead_total, &Queue::qos0_dropped_total})
    add(part.*count, &(sum->*count));
  take_fields(&Queue::owner, &Queue::worker_filter, &Queue::tenant_worker_filter, &Queue::waiting,
              &Queue::waiting_bytes, &Queue::waiting_since, &Queue::dead_letters, &Queue::dropped,
              &Queue::paused, &Queue::ordered, &Queue::settings);
}

std::map<std::string, ops::WorkQueue> QueuesByName(QueueParts* parts) {
  const std::vector<ops::WorkQueue> rows = parts->TakeRows(&ops::QueuesOfNode::queues);
  parts->CountFailuresAsSilent();
  std::map<std::string, ops::WorkQueue> queues;
  for (const ops::WorkQueue& row : rows)
    AddPartOfQueue(row, &queues[row.name]);
  // The owner counts the drops at the queue's bounds, and any node those of QoS 0.
  for (auto& [name, queue] : queues) {
    if (const uint64_t qos0 = queue.qos0_dropped_total.value_or(0); qos0 > 0)
      queue.dropped = queue.dropped.value_or(0) + qos0;
  }
  return queues;
}

ops::WorkQueues MergeQueues(const ApiOptions& /*api*/, const Call<ops::ListQueues>& /*call*/,
                            QueueParts parts) {
  ops::WorkQueues all;
  for (auto& [name, queue] : QueuesByName(&parts))
    all.queues.push_back(std::move(queue));
  all.silent_nodes = parts.silent;
  return all;
}

Result<ops::WorkQueue> ShowSurveyOfQueue(const ApiOptions& api, const Call<ops::GetQueue>& call) {
  ASSIGN_OR_RETURN(ops::WorkQueue queue, SurveyQueue(api, call.request, call.parameters.name));
  return queue;
}

}  // namespace

absl::StatusOr<inspect::WorkQueueReport> ReportOnQueues(const ApiOptions& api,
                                                        const inspect::WorkQueueQuery& query) {
  if (api.queues == nullptr) return inspect::WorkQueueReport();
  return api.queues->Report(query);
}

absl::StatusOr<ops::WorkQueue> SurveyQueue(const ApiOptions& api, const Request& asked,
                                           const std::string& name) {
  const Request show = RequestInsteadOf<ops::GetQueue>(asked, {name});
  const absl::StatusOr<ops::QueuesOfNode> mine = OwnPartOfQueues(api, name);
  QueueParts parts = GatherParts<ops::GetQueue>(api, {show}, AsPartOfQueues(mine));
  ops::WorkQueue queue = QueuesByName(&parts)[name];
  if (queue.name.empty()) {
    if (!mine.ok()) return mine.status();
    const char* const hint = session::IsQueueId(name) ? "; give its name without $queue/" : "";
    return absl::NotFoundError("there is no queue '" + name + "'" + hint);
  }
  auto& workers = queue.worker_list.emplace(parts.TakeRows(&ops::QueuesOfNode::worker_list));
  std::ranges::sort(workers, {}, &ops::QueueWorker::client_id);
  workers.resize(std::min(workers.size(), kMostRows));
  queue.hold_ups = parts.TakeRows(&ops::QueuesOfNode::hold_ups);
  queue.silent_nodes = parts.silent;
  return queue;
}

Response QueueNotServed(const ops::WorkQueue& queue) {
  if (!queue.settings && queue.silent_nodes->empty())
    return Fail(409, "the queue is no longer declared, and only its dead letters are left");
  return QueueIsAway();
}

Response QueueIsAway() {
  return Fail(503, "the queue is moving, or its node does not answer; try again");
}

void AddQueueSurveyRoutes(const ApiOptions& api, Router* router) {
  const auto all_queues = [](const ApiOptions& own, const Call<ops::ListQueues>& /*call*/) {
    return AsPartOfQueues(OwnPartOfQueues(own, ""));
  };
  const auto one_queue = [](const ApiOptions& own, const Call<ops::GetQueue>& call) {
    return AsPartOfQueues(OwnPartOfQueues(own, call.parameters.name));
  };
  router->Add<ops::ListQueues>(&api, all_queues, MergeQueues);
  router->Add<ops::GetQueue>(&api, one_queue, ShowSurveyOfQueue);
}

}  // namespace skein::admin

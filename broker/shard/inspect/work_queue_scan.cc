#include "broker/shard/inspect/work_queue_scan.h"

#include <algorithm>

#include "broker/session/job_labels.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/jobs/ordered_queues.h"
#include "broker/shard/jobs/ordered_workers.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::shard::inspect {
namespace {

using session::Session;

// The store does not count a session's messages by group.
uint64_t StoredJobsOf(const Session& worker, std::string_view group,
                      const groups::BacklogOwners& owners) {
  if (worker.stored.messages <= worker.stored.released) return 0;
  if (worker.subscriptions.size() == 1) return worker.stored.messages - worker.stored.released;
  const groups::Backlog* const backlog = owners.Find(worker, group);
  return backlog == nullptr || backlog->state == groups::Backlog::State::kIdle
             ? 0
             : backlog->jobs.Left(worker);
}

std::vector<WorkerJob> PreferredJobsOf(const Session& queue, std::string_view group, size_t most,
                                       const groups::BacklogOwners& owners) {
  std::vector<WorkerJob> jobs;
  const groups::Backlog* const backlog = owners.Find(queue, group);
  if (backlog == nullptr) return jobs;
  for (const session::StoredDelivery& job : backlog->jobs.Preferred(queue, most)) {
    jobs.push_back({"", job.message, job.qos,
                    receipts::MessageId(queue.key, job.sequence, *job.message), job.sequence});
  }
  return jobs;
}

void KeepFirstJobs(WorkerJob job, bool runs, const WorkQueueQuery& query,
                   std::vector<WorkerJob>* jobs) {
  job.place = query.place(job, runs);
  if (job.place.empty()) return;
  const auto later = std::ranges::upper_bound(*jobs, job.place, {}, &WorkerJob::place);
  jobs->insert(later, std::move(job));
  if (jobs->size() > query.jobs) jobs->pop_back();
}

}  // namespace

void WorkQueueReport::Merge(const WorkQueueReport& other) {
  for (const auto& [name, part] : other.queues) {
    WorkQueueFigures& sum = queues[name];
    if (part.settings) sum.settings = part.settings;
    if (part.session) sum.session = part.session;
    sum.ordered |= part.ordered;
    sum.dead_letters += part.dead_letters;
    sum.workers += part.workers;
    sum.assigned += part.assigned;
    sum.running += part.running;
    for (size_t i = 0; i < sum.outcomes.size(); ++i)
      sum.outcomes[i] += part.outcomes[i];
  }
  workers.insert(workers.end(), other.workers.begin(), other.workers.end());
  in_memory.insert(in_memory.end(), other.in_memory.begin(), other.in_memory.end());
  preferred.insert(preferred.end(), other.preferred.begin(), other.preferred.end());
  hold_ups.insert(hold_ups.end(), other.hold_ups.begin(), other.hold_ups.end());
}

bool WorkQueueScan::Step(const ShardState& state, const JobKeepers& keepers) {
  if (next_ == 0) Begin(state);
  for (size_t cost = 0; cost < kSlice && next_ < state.sessions.slots(); ++next_, ++cost) {
    if (const Session* const session = state.sessions.At(next_))
      cost += Count(*session, state, keepers);
  }
  if (next_ < state.sessions.slots()) return false;
  if (const jobs::Lanes* const lanes = keepers.queues.LanesOf(query_.name)) AddLanes(*lanes, state);
  return true;
}

void WorkQueueScan::AddLanes(const jobs::Lanes& lanes, const ShardState& state) {
  report_.hold_ups = lanes.HoldUps();
  std::erase_if(report_.hold_ups,
                [&state](const auto& each) { return each.since > state.env.now - kHoldUpMs; });
  std::ranges::stable_sort(report_.hold_ups, {}, &jobs::HoldUp::since);
  const Session* const queue =
      state.sessions.Find(std::string(session::kQueueIdPrefix) + query_.name);
  for (const auto& [sequence, job] : lanes.jobs()) {
    const mqtt::MessagePtr& message = job.entry.message;
    if (queue == nullptr || report_.preferred.size() >= query_.preferred) return;
    if (job.lent_to || !session::IsRetried(*message)) continue;
    report_.preferred.push_back({"", message, job.entry.qos,
                                 receipts::MessageId(queue->key, sequence, *message), sequence});
  }
}

void WorkQueueScan::Begin(const ShardState& state) {
  for (const DeclaredQueue& queue : state.env.options.queues) {
    WorkQueueFigures& figures = report_.queues[queue.name];
    figures.settings = queue;
    figures.ordered = groups::IsOrderedQueue(state.env, queue);
    figures.outcomes = state.env.job_counts.Of(queue);
  }
}

size_t WorkQueueScan::Count(const Session& session, const ShardState& state,
                            const JobKeepers& keepers) {
  if (session.of_queue()) {
    WorkQueueFigures& figures =
        report_.queues[std::string(session::QueueNameOf(session.client_id()))];
    if (session.of_dead_letters()) {
      figures.dead_letters = session.waiting_messages();
    } else {
      figures.session = RowOf(session, state);
      if (figures.settings && figures.settings->name == query_.name)
        report_.preferred =
            PreferredJobsOf(session, figures.settings->Group(), query_.preferred, keepers.owners);
    }
    return 0;
  }
  if (!session.shares || state.env.options.queues.empty()) return 0;
  Shares shares;
  for (const auto& [filter, handle] : session.subscriptions) {
    const std::string_view group = state.subscriptions.text(filter);
    const DeclaredQueue* const queue = groups::FindByGroup(state.env.options, group);
    if (queue == nullptr || !groups::IsWorker(state.subscriptions.At(handle))) continue;
    WorkerRow& row = shares[queue];
    row.subscribed = true;
    row.assigned = row.stored = StoredJobsOf(session, group, keepers.owners);
  }
  const size_t visited = CountInMemory(session, state, &shares);
  CountUnsent(session, state, keepers.workers, &shares);
  for (auto& [queue, row] : shares) {
    WorkQueueFigures& figures = report_.queues[queue->name];
    figures.workers += row.subscribed && session.connected() ? 1 : 0;
    figures.assigned += row.assigned;
    figures.running += row.running;
    if (queue->name != query_.name || report_.workers.size() >= query_.workers) continue;
    row.client = RowOf(session, state);
    row.first_stored = session.stored.cursor.next();
    report_.workers.push_back(std::move(row));
  }
  return visited;
}

void WorkQueueScan::CountUnsent(const Session& worker, const ShardState& state,
                                const jobs::OrderedWorkers& ordered, Shares* shares) {
  ordered.ForEachUnsent(worker, [&](const std::string& name, const LaneOffer::Job& job) {
    const DeclaredQueue* const queue = FindQueue(state.env.options.queues, name);
    if (queue == nullptr) return;
    ++(*shares)[queue].assigned;
    if (name != query_.name || !query_.place) return;
    KeepFirstJobs({worker.client_id(), job.message, job.message->qos(), {}, job.name.sequence},
                  /*runs=*/false, query_, &report_.in_memory);
  });
}

// A worker that has unsubscribed still finishes the jobs in its window.
size_t WorkQueueScan::CountInMemory(const Session& worker, const ShardState& state,
                                    Shares* shares) {
  const session::Outbound* const outbound = worker.outbound_if_any();
  if (outbound == nullptr) return 0;
  const bool has_only_jobs = shares->size() == 1 && worker.subscriptions.size() == 1;
  size_t visited = 0;
  size_t unsent = 0;
  outbound->ForEach([&](const session::Delivery& job, PacketId id) {
    if (id == 0 && shares->empty()) return false;
    ++visited;
    unsent += id == 0 ? 1 : 0;
    const DeclaredQueue* const queue = groups::FindByGroup(state.env.options, job.share.text());
    if (queue == nullptr || !job.message) return true;
    WorkerRow& row = (*shares)[queue];
    const bool runs = id != 0 && worker.connected();
    ++(runs ? row.running : row.assigned);
    if (queue->name == query_.name && query_.place) {
      const uint64_t number = job.sequence != 0 ? job.sequence : id != 0 ? id : visited << 16;
      KeepFirstJobs({worker.client_id(), job.message, job.qos, {}, number}, runs, query_,
                    &report_.in_memory);
      return true;
    }
    if (!has_only_jobs || unsent == 0) return true;
    row.assigned += outbound->queued() - unsent;  // a long queue needs no walk
    return false;
  });
  return visited;
}

}  // namespace skein::shard::inspect

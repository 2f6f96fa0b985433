#include "broker/shard/jobs/ack_deadlines.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/shard/groups/queue_names.h"

namespace skein::shard::jobs {

void AckDeadlines::Scan() {
  scan_at_ = kNever;
  std::set<SessionSlot> workers = std::exchange(watched_, {});
  for (const DeclaredQueue& queue : env_.options.queues) {
    const bool has_deadline = queue.ack_deadline_seconds != 0;
    scan_at_ = std::min(scan_at_, env_.now + (has_deadline ? kScanMs : kIsolationScanMs));
    const routing::SharedGroup* const group = subscriptions_.FindShared(queue.Group());
    for (size_t i = 0; group != nullptr && i < group->members.size(); ++i) {
      const SessionSlot member = group->members[i].session;
      if (has_deadline || sessions_[member].had_retry) workers.insert(member);
    }
  }
  Running running;
  for (const SessionSlot slot : workers) {
    session::Session* const worker = sessions_.At(slot);
    const size_t before = running.size();
    const DeclaredQueue* const queue = worker == nullptr ? nullptr : FindOverdue(worker, &running);
    if (running.size() > before) watched_.insert(slot);
    if (queue == nullptr) {
      if (worker != nullptr && worker->had_retry) deliverer_.Pump(*worker);
      continue;
    }
    if (env_.client_log.Admits(ClientLog::Kind::kQueue,
                               {{}, worker->user_name(), worker->client_id()}, env_.now)) {
      env_.Log(LogLevel::kWarn, "queue.ack_deadline",
               {{"client_id", worker->client_id()}, {"queue", queue->name}});
    }
    close_(connections_[worker->connection], EndCause::kAckDeadline);
  }
  running_ = std::move(running);
}

const DeclaredQueue* AckDeadlines::FindOverdue(session::Session* worker, Running* running) const {
  session::Outbound* const outbound = worker->outbound_if_any();
  if (!worker->connected() || !worker->of_client() || outbound == nullptr) return nullptr;
  const DeclaredQueue* overdue = nullptr;
  outbound->ForEach([&](const session::Delivery& delivery, PacketId id) {
    if (id == 0) return false;
    const DeclaredQueue* const queue = groups::FindByGroup(env_.options, delivery.share.text());
    if (queue == nullptr || queue->ack_deadline_seconds == 0 || !outbound->Find(id)->outstanding)
      return true;
    const Job job{worker->connection, connections_[worker->connection].generation, id};
    const auto known = running_.find(job);
    const TimeMs since = (*running)[job] = known == running_.end() ? env_.now : known->second;
    if (env_.now >= since + (TimeMs{1'000} * queue->ack_deadline_seconds)) overdue = queue;
    return true;
  });
  return overdue;
}

}  // namespace skein::shard::jobs

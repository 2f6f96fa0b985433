#include "broker/shard/jobs/job_failures.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/session/job_labels.h"
#include "broker/shard/groups/job_window.h"
#include "broker/shard/groups/queue_names.h"

namespace skein::shard::jobs {

using queues::Fate;
using session::Delivery;
using session::NumberOfDelivery;
using session::Session;

namespace {

std::string ReasonOfError(const mqtt::Ack& ack) {
  constexpr size_t kMostBytes = 1'024;
  std::string reason = "the worker answered: " + std::string(mqtt::ReasonCodeName(ack.reason));
  size_t size = std::min(ack.reason_string.size(), kMostBytes);
  while (size < ack.reason_string.size() && (ack.reason_string[size] & 0xC0) == 0x80)
    --size;  // the cut must not divide a character
  if (size > 0) reason.append(": ").append(ack.reason_string.substr(0, size));
  return reason;
}

}  // namespace

bool JobFailures::MayLog(const Session& worker) const {
  return env_.client_log.Admits(ClientLog::Kind::kQueue,
                                {{}, worker.user_name(), worker.client_id()}, env_.now);
}

bool JobFailures::OnError(Session* worker, InFlight* sent, const mqtt::Ack& ack) {
  const Delivery& job = sent->delivery;
  if (!job.share || !job.message) return false;
  env_.stats.jobs_rejected.Add();
  const std::string reason = ReasonOfError(ack);
  Fate fate = Fate::Dropped(DropReason::kRejected, /*sent=*/true);
  fate.why = reason;
  if (QueueOf(job) != nullptr) {
    Bury(*worker, *sent, LaneReport::Outcome::kRejected, reason);
    fate.kind = Fate::Kind::kDeadLetter;
  } else if (MayLog(*worker)) {
    env_.Log(LogLevel::kWarn, "group.job_rejected",
             {{"client_id", worker->client_id()},
              {"group", job.share.text()},
              {"topic", job.message->topic()},
              {"reason", reason}});
  }
  ends_.EndInFlight(*worker, sent, fate);
  return true;
}

void JobFailures::OnConnectionEnd(const Connection& connection, Session* worker, EndReason why,
                                  std::string_view detail) {
  if (!worker->shares) return;
  if (session::Outbound* const outbound = worker->outbound_if_any()) outbound->suspect.credit = 0;
  FailRunning(connection, worker, why, detail);
  ordered_.OnConnectionEnd(worker);
}

void JobFailures::FailRunning(const Connection& connection, Session* worker, EndReason why,
                              std::string_view detail) {
  session::Outbound* const outbound = worker->outbound_if_any();
  if (outbound == nullptr || connection.internal || !cluster_.Serves(worker->key)) return;
  const bool counts = !IsCausedByNode(connection, why);
  bool behind_suspect = false;
  std::set<std::pair<const DeclaredQueue*, Lane>> failed_lanes;
  std::vector<PacketId> running;
  outbound->ForEach([&](const Delivery& job, PacketId id) {
    if (id != 0 && job.message && job.qos != Qos::kAtMostOnce) running.push_back(id);
    return id != 0;
  });
  for (const PacketId id : running) {
    InFlight* const sent = outbound->Find(id);
    const DeclaredQueue* const queue = QueueOf(sent->delivery);
    if (queue == nullptr) continue;
    if (sent->delivery.qos == Qos::kExactlyOnce && !worker->durable()) {  // [MQTT-4.8.2-5]
      Bury(*worker, *sent, LaneReport::Outcome::kExhausted, kLostWithSessionText);
      ends_.EndInFlight(*worker, sent, LostWithSession());
    } else if (sent->outstanding && counts) {
      // In an ordered queue, a job had to wait for the earlier one of its lane.
      const std::optional<Lane> lane = ordered_.LaneOf(*worker, id);
      if (lane && !failed_lanes.emplace(queue, *lane).second) continue;
      // Of suspects that have run together, only the oldest may become a dead letter.
      const bool spared =
          behind_suspect && NumberOfDelivery(*sent->delivery.message) >= queue->max_deliveries;
      behind_suspect |= session::IsSuspect(*sent->delivery.message, queue->max_deliveries);
      if (!spared) {
        OnFailed(connection, worker, sent, *queue,
                 detail.empty() ? kEndReasonNames[static_cast<size_t>(why)] : detail);
      }
      ReturnIfSuspect(worker, id);
    }
  }
}

bool JobFailures::IsCausedByNode(const Connection& connection, EndReason why) const {
  if (why == EndReason::kDraining || why == EndReason::kOther || connection.edge_lost ||
      connection.state == Connection::State::kSentAway)
    return true;
  // The worker may have given up on a node that did not answer: this one, or its edge.
  if (env_.HasJustStalled(Env::kClientsPatienceMs)) return true;
  if (!connection.edge) return false;
  const bool edge_has_told = why == EndReason::kClient || why == EndReason::kClosed;
  return env_.now < cluster_.other(connection.edge).stall_told_at + Env::kAfterStallMs ||
         (!edge_has_told && cluster_.InDoubt(env_.now));
}

void JobFailures::ReturnIfSuspect(Session* worker, PacketId id) {
  InFlight* const sent = worker->outbound().Find(id);
  if (sent == nullptr || !worker->durable() || sent->delivery.qos != Qos::kAtLeastOnce) return;
  if (ordered_.LaneOf(*worker, id)) return;  // also if the queue has lost its order since
  const Delivery& job = sent->delivery;
  if (groups::IsSuspect(env_, job.share.text(), *job.message) &&
      !groups::IsOrderedQueue(env_, job.share.text()) && ended_.Return(*worker, job))
    ends_.EndInFlight(*worker, sent, Fate::PassedOn());
}

void JobFailures::OnFailed(const Connection& connection, Session* worker, InFlight* sent,
                           const DeclaredQueue& queue, std::string_view cause) {
  Delivery& job = sent->delivery;
  const uint32_t number = NumberOfDelivery(*job.message);
  const mqtt::MessagePtr retried = session::WithLabels(*job.message, {number + 1});
  const bool fits = !publish::TooLarge(connection, *retried, job.qos, job.ids.view());
  if (number < queue.max_deliveries && fits) {
    env_.stats.jobs_retried.Add();
    env_.job_counts.Add(queue, JobOutcome::kRetried);
    job.message = retried;
    if (job.sequence != 0)
      journal_.Record(*worker, session::Sent{job.sequence, sent->id, number + 1}, nullptr);
    return;
  }
  const std::string reason =
      fits ? "max_deliveries is reached; the last connection ended with: " + std::string(cause)
           : "with the number of its delivery, it is over the worker's Maximum Packet Size";
  Bury(*worker, *sent, LaneReport::Outcome::kExhausted, reason);
  const Fate fate = Fate::DeadLetter(kExhaustedEnding, reason);
  if (job.qos == Qos::kExactlyOnce) {
    ends_.Release(*worker, sent, fate);  // PUBREL frees the packet id at the client
  } else {
    ends_.EndInFlight(*worker, sent, fate);
  }
}

void JobFailures::Bury(const Session& worker, const InFlight& sent, LaneReport::Outcome outcome,
                       std::string_view reason) {
  const Delivery& job = sent.delivery;
  if (!ordered_.OnDeadLetter(worker, sent, outcome, reason))
    ended_.Bury(worker, *job.message, job.qos, job.share, {NumberOfDelivery(*job.message), reason});
  if (!MayLog(worker)) return;
  env_.Log(LogLevel::kWarn, "queue.dead_letter",
           {{"client_id", worker.client_id()},
            {"queue", QueueOf(job)->name},
            {"topic", job.message->topic()},
            {"reason", reason}});
}

}  // namespace skein::shard::jobs

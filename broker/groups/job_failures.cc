#include "broker/groups/job_failures.h"

#include <algorithm>
#include <string>
#include <vector>

#include "broker/groups/queue_names.h"
#include "broker/session/job_labels.h"

namespace skein::shard::groups {

using session::Delivery;
using session::Session;

namespace {

uint32_t NumberOfDelivery(const Delivery& job) {
  return std::max(session::LabelsOf(*job.message).delivery, 1U);
}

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

bool JobFailures::OnError(Session* worker, const mqtt::Ack& ack) {
  session::Outbound* const outbound = worker->outbound_if_any();
  InFlight* const sent = outbound == nullptr ? nullptr : outbound->Find(ack.packet_id);
  if (sent == nullptr || !sent->delivery.share || !sent->delivery.message) return false;
  Delivery& job = sent->delivery;
  const auto awaited =
      job.qos == Qos::kExactlyOnce ? mqtt::PacketType::kPubrec : mqtt::PacketType::kPuback;
  if (ack.type != awaited || job.qos == Qos::kAtMostOnce) return false;
  env_.stats.jobs_rejected.Add();
  const std::string reason = ReasonOfError(ack);
  if (QueueOf(job) != nullptr) {
    Bury(*worker, &job, reason);
  } else {
    env_.stats.Drop(DropReason::kRejected);
    if (tracing_.on()) tracing_.Note(trace::Step::kDropped, *worker, *job.message, reason);
    if (MayLog(*worker)) {
      env_.Log(LogLevel::kWarn, "group.job_rejected",
               {{"client_id", worker->client_id()},
                {"group", job.share.text()},
                {"topic", job.message->topic()},
                {"reason", reason}});
    }
  }
  outbound->NoteAck(env_.now);
  receipts_.EndInFlight(*worker, sent, receipts::EndingOfAnswer(/*error=*/true));
  return true;
}

void JobFailures::OnConnectionEnd(const Connection& connection, Session* worker, EndReason why,
                                  std::string_view detail) {
  session::Outbound* const outbound = worker->outbound_if_any();
  if (!worker->shares || outbound == nullptr || connection.internal ||
      !cluster_.Serves(worker->key))
    return;
  const bool planned = why == EndReason::kDraining || why == EndReason::kOther ||
                       connection.state == Connection::State::kSentAway;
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
      Bury(*worker, &sent->delivery, kLostWithSessionText);
      receipts_.EndInFlight(*worker, sent, receipts::Ending{ReceiptOutcome::kSessionEnded});
    } else if (sent->outstanding && !planned) {
      OnFailed(connection, worker, sent, *queue,
               detail.empty() ? kEndReasonNames[static_cast<size_t>(why)] : detail);
    }
  }
}

void JobFailures::OnFailed(const Connection& connection, Session* worker, InFlight* sent,
                           const DeclaredQueue& queue, std::string_view cause) {
  Delivery& job = sent->delivery;
  const uint32_t number = NumberOfDelivery(job);
  const mqtt::MessagePtr suspect = session::WithLabels(*job.message, {number + 1});
  const bool fits = !publish::TooLarge(connection, *suspect, job.qos, job.ids.view());
  if (number < queue.max_deliveries && fits) {
    env_.stats.jobs_retried.Add();
    env_.job_counts.Add(queue, JobOutcome::kRetried);
    job.message = suspect;
    journal_.Record(*worker, session::Sent{job.sequence, sent->id, number + 1}, nullptr);
    return;
  }
  Bury(*worker, &job,
       fits ? "max_deliveries is reached; the last connection ended with: " + std::string(cause)
            : "with the number of its delivery, it is over the worker's Maximum Packet Size");
  constexpr receipts::Ending kEnding{ReceiptOutcome::kDropped, "max_deliveries", true};
  if (job.qos == Qos::kExactlyOnce) {
    receipts_.Release(*worker, sent, kEnding);  // PUBREL frees the packet id at the client
  } else {
    receipts_.EndInFlight(*worker, sent, kEnding);
  }
}

void JobFailures::Bury(const Session& worker, Delivery* job, std::string_view reason) {
  Delivery letter;
  letter.message =
      session::RenewedWithLabels(*job->message, {NumberOfDelivery(*job), reason}, env_.now);
  letter.qos = job->qos;
  letter.cost = static_cast<uint32_t>(letter.message->cost());
  letter.share = job->share;
  ended_.Return(worker, letter);
  // A cancelled record would release the publisher's PUBACK before the dead letter is durable.
  job->lsn = session::kNoLsn;
  env_.stats.jobs_buried.Add();
  env_.job_counts.Add(*QueueOf(*job), JobOutcome::kDead);
  if (tracing_.on()) {
    tracing_.Note(trace::Step::kDropped, worker, *job->message,
                  "it becomes a dead letter: " + std::string(reason));
  }
  if (!MayLog(worker)) return;
  env_.Log(LogLevel::kWarn, "queue.dead_letter",
           {{"client_id", worker.client_id()},
            {"queue", QueueOf(*job)->name},
            {"topic", job->message->topic()},
            {"reason", reason}});
}

}  // namespace skein::shard::groups

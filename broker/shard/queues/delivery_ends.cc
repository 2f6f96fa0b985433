#include "broker/shard/queues/delivery_ends.h"
#include "broker/shard/queues/portions.h"

#include <string>

#include "broker/base/check.h"

namespace skein::shard::queues {

using session::Session;

// Inlined, so that an answer pays only for the steps that its fate needs.
[[gnu::always_inline]] inline session::Lsn DeliveryEnds::End(const Ended& ended, const Fate& fate) {
  const session::Lsn before = journal_.last();
  Record(ended, fate);
  Count(ended, fate);
  Diagnose(ended, fate);
  if (tracing_.on()) Trace(ended, fate);
  if (ended.covered && fate.receipt) receipts_.Write(ended.at, *ended.message, *fate.receipt);
  return journal_.last() == before ? session::kNoLsn : journal_.last();
}

// --- what follows from an end ---

[[gnu::always_inline]] inline void DeliveryEnds::Record(const Ended& ended, const Fate& fate) {
  if (ended.record != nullptr) {
    if (ended.session != nullptr) {
      journal_.Record(*ended.session, *ended.record, nullptr);
    } else {
      journal_.Append(ended.at.queue, *ended.record);
    }
  } else if (ended.covered || fate.kind == Fate::Kind::kDeadLetter) {
    // Cancelling the message's own record would release its publisher's PUBACK before the receipt
    // or the dead letter is durable.
    if (ended.finished.sequence == 0) return;
    SKEIN_CHECK(ended.session != nullptr);
    journal_.RecordFinished(*ended.session,
                            {ended.finished.sequence, session::kNoLsn, ended.finished.cost});
  } else if (ended.session != nullptr && ended.finished.sequence != 0) {
    RecordFinished(ended.puback, *ended.session, ended.finished);
  }
}

[[gnu::always_inline]] inline void DeliveryEnds::Count(const Ended& ended, const Fate& fate) {
  const auto count_job = [&](JobOutcome outcome) {
    if (ended.group == nullptr || ended.message == nullptr) return;
    if (const DeclaredQueue* const queue = env_.declared.Of(*ended.group))
      env_.job_counts.Add(*queue, outcome);
  };
  switch (fate.kind) {
    case Fate::Kind::kDelivered:
      return count_job(JobOutcome::kDone);
    case Fate::Kind::kDropped:
      return env_.stats.Drop(fate.reason, ended.messages);
    case Fate::Kind::kWithdrawn:
      return env_.stats.messages_withdrawn.Add();
    case Fate::Kind::kDeadLetter:
      env_.stats.jobs_buried.Add();
      return count_job(JobOutcome::kDead);
    case Fate::Kind::kPassedOn:
      return;
  }
}

// A queue without a session reports the drops at a bound once for each cut.
[[gnu::always_inline]] inline void DeliveryEnds::Diagnose(const Ended& ended, const Fate& fate) {
  if (fate.reason == DropReason::kExpired) DiagnoseExpiry(ended);
  if (fate.answer != nullptr && mqtt::IsError(fate.answer->reason))
    DiagnoseRejection(ended, *fate.answer);
  if (fate.reason == DropReason::kRejected || fate.kind == Fate::Kind::kDeadLetter)
    DiagnoseFailedJob(ended, fate);
  if ((!fate.bound && !fate.is_problem) || ended.messages == 0) return;
  if (fate.bound && ended.session != nullptr) {
    const bool shared = ended.message != nullptr && ended.session->portions() != nullptr;
    if (const uint32_t seat = shared ? env_.tenants.FindByTopic(OwnersTopic(*ended.message)) : 0)
      env_.tenants[seat].Count(tenants::kDropped);
    return report_.Lost(*ended.session, *fate.bound, ended.messages);
  }
  if (const tenants::Seat* const seat = env_.tenants.OfClient(ended.at.client_id))
    seat->Count(tenants::kDropped, ended.messages);
  if (fate.is_problem)
    diagnostics_.NoteLoss(ended.at.client_id, ended.user(), fate.reason, ended.messages);
}

// A rejected job is a failed job.
[[gnu::noinline]] void DeliveryEnds::DiagnoseRejection(const Ended& ended, const mqtt::Ack& ack) {
  if (ended.message == nullptr || !ended.at.group.empty() || ended.session == nullptr ||
      !ended.session->of_client())
    return;
  std::string why(mqtt::ReasonCodeName(ack.reason));
  if (!ack.reason_string.empty()) why.append(", ").append(ack.reason_string);
  diagnostics_.Note(
      {ProblemKind::kRejecting, ended.at.client_id, ended.user(), {}, why, ended.message->topic()});
}

[[gnu::noinline]] void DeliveryEnds::DiagnoseExpiry(const Ended& ended) {
  if (ended.session != nullptr && ended.session->of_connector())
    ended.session->notes().expired += ended.messages;
  if (ended.message == nullptr || ended.at.client_id.empty()) return;
  diagnostics_.Note(
      {ProblemKind::kExpired, ended.at.client_id, ended.user(), {}, {}, ended.message->topic()});
}

// The fault can be the worker's or the publisher's, so both get a finding.
[[gnu::noinline]] void DeliveryEnds::DiagnoseFailedJob(const Ended& ended, const Fate& fate) {
  if (ended.message == nullptr || ended.group == nullptr) return;
  const mqtt::Message& job = *ended.message;
  const DeclaredQueue* const queue = env_.declared.Of(*ended.group);
  const std::string source =
      queue != nullptr ? "queue " + queue->name : "group " + std::string(ended.group->text());
  if (!ended.at.client_id.empty())
    diagnostics_.Note(
        {ProblemKind::kJobFailed, ended.at.client_id, ended.user(), source, fate.why, job.topic()});
  if (fate.kind != Fate::Kind::kDeadLetter) return;
  const mqtt::Origin origin = job.origin();
  diagnostics_.NoteForPublisher(
      job.client_hash(), {ProblemKind::kDeadLetter, origin.client_id, origin.user_name, source,
                          fate.why, job.topic()});
}

void DeliveryEnds::Trace(const Ended& ended, const Fate& fate) {
  if (fate.answer != nullptr && ended.session != nullptr && ended.message != nullptr)
    return TraceAnswer(ended, *fate.answer);
  if (fate.kind == Fate::Kind::kDelivered || fate.kind == Fate::Kind::kPassedOn) return;
  std::string why = fate.kind == Fate::Kind::kDeadLetter ? "it becomes a dead letter: " : "";
  why += fate.why.empty() ? DropText(fate.reason) : fate.why;
  if (ended.message == nullptr) {
    if (ended.messages > 0)
      tracing_.NoteClient(trace::Step::kDropped, ended.at.client_id, nullptr, why);
  } else if (ended.session != nullptr && fate.why.empty()) {
    tracing_.NoteDrop(fate.reason, *ended.session, *ended.message, ended.at.group);
  } else {
    tracing_.NoteStep(trace::Step::kDropped, *ended.message,
                      {.client = ended.at.client_id, .why = why});
  }
}

void DeliveryEnds::TraceAnswer(const Ended& ended, const mqtt::Ack& ack) {
  const Session& session = *ended.session;
  if (tracing_.connectors.TakeDeadLetterMark(session.token(), ended.at.sequence)) return;
  std::string why = ack.type == mqtt::PacketType::kPuback ? "PUBACK " : "PUBREC ";
  why += mqtt::ReasonCodeName(ack.reason);
  if (session.of_connector())
    why = ack.reason_string.empty() ? "the connector has finished with it" : ack.reason_string;
  trace::Detail detail{.client = session.client_id(), .why = why};
  detail.qos = ended.qos;
  detail.packet_id = ack.packet_id;
  tracing_.Message(env_.now, trace::Step::kAcknowledged, *ended.message, detail);
}

// --- where the message is ---

session::Lsn DeliveryEnds::EndUnqueued(Session& session, const Unqueued& unqueued,
                                       const Fate& fate) {
  const std::string_view group = unqueued.group == nullptr ? "" : unqueued.group->text();
  if (!group.empty()) report_.LostQos0Job(group, unqueued.message);
  return End({.session = &session,
              .at = {{unqueued.receipt_in, session.key.number}, session.client_id(), 0, group},
              .message = &unqueued.message,
              .covered = unqueued.receipt_in != kNoPartition},
             fate);
}

[[gnu::always_inline]] inline DeliveryEnds::Ended DeliveryEnds::Describe(
    Session& session, const session::Delivery& delivery) const {
  const bool covered = receipts_.Covers(session, delivery);
  const session::SessionKey queue =
      session.recorded() || !covered ? session.key : session.notes().job_copies;
  return {
      .session = &session,
      .at = {queue, session.client_id(), delivery.sequence, delivery.share.text()},
      .message = delivery.message.get(),
      .group = &delivery.share,
      .covered = covered && queue.number != 0,  // else the copies have left with their partition
      .qos = delivery.qos,
      .finished = {delivery.sequence, delivery.lsn, delivery.cost}};
}

void DeliveryEnds::EndLoaded(Session& session, const session::Delivery& delivery,
                             const Fate& fate) {
  End(Describe(session, delivery), fate);
}

void DeliveryEnds::EndInFlight(Session& session, InFlight* sent, const Fate& fate) {
  EndLoaded(session, sent->delivery, fate);
  session.outbound().Discard(sent);
}

[[gnu::noinline]] void DeliveryEnds::EndObserved(const Connection* puback, Session& session,
                                                 InFlight* sent, const mqtt::Ack& ack) {
  Ended ended = Describe(session, sent->delivery);
  ended.finished.ticket = sent->ticket;
  ended.puback = puback;
  End(ended, ended.covered ? Fate::Answered(ack) : Fate{.answer = &ack});
  session.outbound().Discard(sent);
}

void DeliveryEnds::EndJobsOfTransient(Session& worker) {
  worker.outbound().ForEach([&](const session::Delivery& job, PacketId) {
    if (job.share && job.message) EndLoaded(worker, job, Fate::Dropped(DropReason::kSessionEnded));
    return true;
  });
}

void DeliveryEnds::EndWritten(Session& session, const session::Finished& finished) {
  End({.session = &session, .finished = finished}, Fate());
}

session::Lsn DeliveryEnds::Release(Session& session, InFlight* sent, const Fate& fate) {
  Ended ended = Describe(session, sent->delivery);
  const session::RecordBody released = session::Released{sent->delivery.sequence};
  if (session.recorded()) ended.record = &released;
  const session::Lsn lsn = End(ended, fate);
  if (!session.recorded()) sent->delivery.sequence = 0;  // its copy is gone
  sent->Release();
  return lsn;
}

session::Lsn DeliveryEnds::EndStored(Session& session, const session::StoredDelivery& entry,
                                     const session::RecordBody& record, const Fate& fate) {
  return End({.session = &session,
              .at = {session.key, session.client_id(), entry.sequence, entry.share.text()},
              .message = entry.message.get(),
              .covered = receipts_.Covers(session, entry),
              .record = &record},
             fate);
}

session::Lsn DeliveryEnds::EndUnread(Session& session, uint64_t messages,
                                     const session::RecordBody& record, const Fate& fate) {
  return End({.session = &session,
              .at = {session.key, session.client_id()},
              .messages = messages,
              .record = &record},
             fate);
}

void DeliveryEnds::EndInTransit(const InTransit& job, const Fate& fate) {
  const session::RecordBody record = session::Completed{job.at.sequence, job.cost};
  End({.at = job.at,
       .user_name = job.user_name,
       .message = job.message,
       .group = job.group,
       .covered = job.covered,
       .record = job.at.queue.number != 0 ? &record : nullptr},
      fate);
}

}  // namespace skein::shard::queues

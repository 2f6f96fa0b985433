#include "broker/shard/kernel/journal.h"

#include <variant>

namespace skein::shard {

Journal::Journal(Uses uses) : Uses(uses), store_(*env_.ports.store) {
  if (cluster_.clustered()) SkipEarlierKeyNumbers();
}

// With NeedsRecord(), this sees every change of a durable queue.
void Journal::CountPayloads(const session::RecordBody& body, session::Session* session) const {
  if (const auto* enqueued = std::get_if<session::Enqueued>(&body)) {
    if (SharedBytes(*enqueued->message) > 0)
      session->AddPayload(session::PayloadOf(enqueued->sequence, *enqueued->message));
  } else if (!session->has_payloads()) {
    return;
  } else if (const auto* completed = std::get_if<session::Completed>(&body)) {
    session->RemovePayload(completed->sequence);
  } else if (const auto* erased = std::get_if<session::Erased>(&body)) {
    session->RemovePayload(erased->sequence);
  } else if (const auto* dropped = std::get_if<session::DroppedOldest>(&body)) {
    SKEIN_CHECK(dropped->messages == 1 || session->of_stream);
    for (uint64_t back = dropped->messages; back > 0; --back)
      session->RemovePayload(dropped->below - back);
  }
}

session::Lsn Journal::RecordDurable(session::Session& session, const session::RecordBody& body,
                                    Gate* gate) {
  CountPayloads(body, &session);
  const session::Lsn before = last_;
  if (Append(session.key, body) == before) return session::kNoLsn;
  if (gate != nullptr) gate->lsn = last_;
  return last_;
}

session::Lsn Journal::Append(const session::SessionKey& key, const session::RecordBody& body) {
  if (!MayWrite(key.partition)) return AppendIfBorrowed(key, body);
  if (pubacks_at_ != kNever || ack_wait_.held_bytes() > 0) AppendDeferred(key);
  AppendToStore(key, body);
  return last_;
}

void Journal::AppendToStore(const session::SessionKey& key, const session::RecordBody& body) {
  const auto* const enqueued = std::get_if<session::Enqueued>(&body);
  if (enqueued != nullptr && enqueued->share && !enqueued->of_queue &&
      NeedsQueueMark(enqueued->share)) [[unlikely]] {
    session::Enqueued job = *enqueued;
    job.of_queue = true;
    last_ = store_.Append(key, std::move(job));
  } else {
    last_ = store_.Append(key, body);
  }
  if (enqueued != nullptr)
    waiting_bytes_.Add(last_, enqueued->cost(), *enqueued->message,
                       SharedBytes(*enqueued->message) > 0);
  if (const auto* const entry = std::get_if<session::PutEntry>(&body); entry && entry->message)
      [[unlikely]]
    waiting_bytes_.Add(last_, entry->message->cost(), *entry->message, /*shared=*/false);
}

[[gnu::noinline]] session::Lsn Journal::AppendIfBorrowed(const session::SessionKey& key,
                                                         const session::RecordBody& body) {
  if (!IsBorrowed(key.partition)) return last_;
  LoanRecord record{key, body};
  if (auto* const connected = std::get_if<session::Connected>(&record.body))
    record.client_id = std::exchange(connected->client_id, {});
  // Only other members get a job from the store, and they have identifiers of their own.
  if (auto* const job = std::get_if<session::Enqueued>(&record.body)) job->subscription_ids = {};
  AppendBorrowed(key.partition, std::move(record));
  if (const auto* job = std::get_if<session::Enqueued>(&body))
    waiting_bytes_.Add(last_, job->cost(), *job->message, SharedBytes(*job->message) > 0);
  return last_;
}

[[gnu::noinline]] void Journal::AppendBorrowed(session::PartitionId partition, LoanEntry entry) {
  last_ = store_.Skip();
  loan_writes_.Add(partition, last_, std::move(entry));
}

void Journal::AppendFinished(session::Session& session, const session::Finished& finished) {
  const session::Completed completed{finished.sequence, finished.cost};
  if (NeedsRecord(session, finished)) {
    Append(session.key, completed);
  } else if (!session.recorded() && session.notes().job_copies.number != 0) {
    Append(session.notes().job_copies, completed);
  }
}

// The record does not depend on the session's deferred records, so those stay deferred.
[[gnu::noinline]] void Journal::RecordPacketId(session::Session& session, Gate* gate) {
  if (!session.recorded() || session.recorded_packet_id == session.next_packet_id() ||
      !MayWrite(session.key.partition))
    return;
  session.recorded_packet_id = session.next_packet_id();
  AppendToStore(session.key, session::NextPacketId{session.recorded_packet_id});
  if (gate != nullptr) gate->lsn = last_;
}

// --- deferred records ---

bool Journal::OnSent(const Connection& connection, const session::Session& session,
                     session::Outbound::InFlight* sent) {
  if (!defers_sent_ || ack_wait_.size() >= env_.limits.max_waiting_records / 2) return false;
  sent->ticket = ack_wait_.Time(sent->delivery.message->payload().size(), env_.now_micros);
  return promptness_.Of(connection) > 0 &&
         ack_wait_.held_bytes() < env_.limits.max_waiting_bytes / 2 && cluster_.Serves(session.key);
}

void Journal::DeferSent(session::Session& session, const session::Outbound::InFlight& sent,
                        PublicationId publication) {
  const session::Delivery& d = sent.delivery;
  if (SharedBytes(*d.message) > 0)
    session.AddPayload(session::UnstoredPayloadOf(d.sequence, *d.message));
  ack_wait_.Hold({session.key,
                  {d.message, session::SubscriptionIds(d.ids.view()), d.qos, d.retain, 0, d.cost,
                   d.lsn, d.sequence, d.share},
                  sent.id,
                  session.slot(),
                  publication});
}

void Journal::RecordPuback(const Connection& connection, session::Session& session,
                           const session::Finished& finished) {
  const AckWait::Acknowledged timed = ack_wait_.OnPuback(finished.ticket, env_.now_micros);
  // One stall of the machine makes all answers late, and must not turn the next wave into writes.
  constexpr int kMostPromptness = 4;
  if (finished.ticket != 0) {
    uint8_t& promptness = promptness_[connection];
    promptness =
        static_cast<uint8_t>(std::clamp(promptness + (timed.prompt ? 1 : -1), 0, kMostPromptness));
  }
  if (!NeedsRecord(session, finished)) return;
  if (timed.spared == kNoPublication)
    return DeferPuback(session, {finished.sequence, finished.cost});
  store_.CountSpared();
  settled.push_back({timed.spared, session::kNoLsn});
}

// A connector's PUBACKs come in batches, and its `window` bounds what a crash repeats.
void Journal::DeferPuback(const session::Session& session, const session::Completed& completed) {
  const session::PartitionId partition = session.key.partition;
  if (defer_ms_ == 0 || session.of_connector() || !cluster_.IsServedHere(partition)) {
    Append(session.key, completed);
    return;
  }
  std::vector<Puback>& pubacks = pubacks_[partition];
  pubacks.push_back({session.key, completed});
  pubacks_at_ = std::min(pubacks_at_, env_.now + defer_ms_);
  if (pubacks.size() >= kMostPubacks) AppendPubacks(partition);
}

void Journal::AppendPubacks(session::PartitionId partition) {
  std::vector<Puback>* const pubacks = pubacks_.Find(partition);
  if (pubacks == nullptr || !MayWrite(partition)) return;
  for (const Puback& each : *pubacks)
    last_ = store_.Append(each.key, each.completed);
  pubacks->clear();
}

// The message may have left its session, whose record about that is about to follow.
void Journal::CountAsStored(const AckWait::Held& held) {
  session::Session* const session = sessions_.At(held.session);
  const uint64_t sequence = held.delivery.sequence;
  if (session != nullptr && session->key == held.key && session->RemovePayload(sequence))
    session->AddPayload(session::PayloadOf(sequence, *held.delivery.message));
}

// A planned hand-over leaves no record held. After any other change of owner the process restarts,
// and the publisher gets no PUBACK.
void Journal::AppendHeld() {
  for (const AckWait::Held& held : due_) {
    if (!MayWrite(held.key.partition)) continue;
    if (held.delivery.message->has_large_payload()) [[unlikely]]
      CountAsStored(held);
    AppendPubacks(held.key.partition);
    AppendToStore(held.key, EnqueuedOf(held.delivery, held.packet_id));
    settled.push_back({held.publication, last_});
  }
  due_.clear();
}

session::Lsn Journal::AppendDeferred(const session::SessionKey& key) {
  AppendPubacks(key.partition);
  // No held record may come between the end of a message and the entry with its receipt.
  if (key.number != 0) ack_wait_.TakeAllOf(key, &due_);
  AppendHeld();
  return last_;
}

void Journal::AppendDue() {
  ack_wait_.TakeExpired(env_.now_micros, &due_);
  AppendHeld();
  if (env_.now >= pubacks_at_) AppendAllPubacks();  // so that they share one sync
}

void Journal::AppendAllPubacks() {
  pubacks_at_ = kNever;
  pubacks_.ForEach([this](session::PartitionId partition, const std::vector<Puback>&) {
    AppendPubacks(partition);
    pubacks_.Erase(partition);
  });
}

void Journal::AppendAllDeferred() {
  AppendAllPubacks();
  ack_wait_.TakeAll(&due_);
  AppendHeld();
}

void Journal::BeginStop() {
  defers_sent_ = false;
  defer_ms_ = 0;
  AppendAllDeferred();
}

session::Lsn Journal::AppendRetained(const mqtt::MessagePtr& message) {
  last_ = store_.AppendRetained(message);
  waiting_bytes_.Add(last_, message->cost(), *message, /*shared=*/false);
  return last_;
}

}  // namespace skein::shard

#include "broker/shard/journal.h"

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
  } else if (const auto* dropped = std::get_if<session::DroppedOldest>(&body)) {
    SKEIN_CHECK(dropped->messages == 1);
    session->RemovePayload(dropped->below - 1);
  }
}

session::Lsn Journal::RecordDurable(session::Session& session, const session::RecordBody& body,
                                    Gate* gate) {
  CountPayloads(body, &session);
  if (!MayWrite(session.key.partition)) return session::kNoLsn;
  Append(session.key, body);
  if (gate != nullptr) gate->lsn = last_;
  return last_;
}

session::Lsn Journal::Append(const session::SessionKey& key, const session::RecordBody& body) {
  if (!MayWrite(key.partition)) return last_;
  if (deferred_until_ != kNever) AppendDeferred(key.partition);
  last_ = store_.Append(key, body);
  if (const auto* enqueued = std::get_if<session::Enqueued>(&body))
    waiting_bytes_.Add(last_, enqueued->cost(), *enqueued->message,
                       SharedBytes(*enqueued->message) > 0);
  return last_;
}

// A connector's PUBACKs come in batches, and its `window` bounds what a crash repeats.
void Journal::Defer(const session::Session& session, const session::Completed& completed) {
  const session::PartitionId partition = session.key.partition;
  if (defer_ms_ == 0 || session.of_connector() || !cluster_.IsServedHere(partition)) {
    Append(session.key, completed);
    return;
  }
  std::vector<Deferred>& deferred = deferred_[partition];
  deferred.push_back({session.key, completed});
  deferred_until_ = std::min(deferred_until_, env_.now + defer_ms_);
  if (deferred.size() >= kMostDeferred) AppendDeferred(partition);
}

session::Lsn Journal::AppendDeferred(session::PartitionId partition) {
  std::vector<Deferred>* const deferred = deferred_.Find(partition);
  if (deferred == nullptr || !MayWrite(partition)) return last_;
  for (const Deferred& each : *deferred)
    last_ = store_.Append(each.key, each.completed);
  deferred->clear();
  return last_;
}

void Journal::AppendAllDeferred() {
  deferred_.ForEach([this](session::PartitionId partition, const std::vector<Deferred>&) {
    AppendDeferred(partition);
    deferred_.Erase(partition);
  });
  deferred_until_ = kNever;
}

void Journal::BeginStop() {
  commit_delay_.Disable();
  defer_ms_ = 0;
  AppendAllDeferred();
}

session::Lsn Journal::AppendRetained(const mqtt::MessagePtr& message) {
  last_ = store_.AppendRetained(message);
  waiting_bytes_.Add(last_, message->cost(), *message, /*shared=*/false);
  return last_;
}

}  // namespace skein::shard

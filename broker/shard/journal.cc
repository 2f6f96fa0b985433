#include "broker/shard/journal.h"

#include <variant>

namespace skein::shard {

Journal::Journal(Uses uses) : Uses(uses), store_(*env_.ports.store) {
  if (cluster_.clustered()) SkipEarlierKeyNumbers();
}

// Every change of a durable queue is a record, so this is the one place that sees all of them.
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
  if (!MayWrite(session.key.partition)) return 0;
  Append(session.key, body);
  if (gate != nullptr) gate->lsn = last_;
  return last_;
}

session::Lsn Journal::Append(const session::SessionKey& key, const session::RecordBody& body) {
  if (!MayWrite(key.partition)) return last_;
  last_ = store_.Append(key, body);
  if (const auto* enqueued = std::get_if<session::Enqueued>(&body))
    waiting_bytes_.Add(last_, enqueued->cost(), *enqueued->message,
                       SharedBytes(*enqueued->message) > 0);
  return last_;
}

session::Lsn Journal::AppendRetained(const mqtt::MessagePtr& message) {
  last_ = store_.AppendRetained(message);
  waiting_bytes_.Add(last_, message->cost(), *message, /*shared=*/false);
  return last_;
}

}  // namespace skein::shard

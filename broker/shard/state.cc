#include "broker/shard/state.h"

#include <variant>

namespace skein::shard {
namespace {

// Every change of a durable queue is a record, so this is the one place that sees all of them.
void CountPayloads(const ShardState& state, const session::RecordBody& body,
                   session::Session* session) {
  if (const auto* enqueued = std::get_if<session::Enqueued>(&body)) {
    if (state.SharedBytes(*enqueued->message) > 0)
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

}  // namespace

session::Lsn ShardState::RecordDurable(session::Session& session, const session::RecordBody& body,
                                       Gate* gate) {
  CountPayloads(*this, body, &session);
  if (!cluster.MayWrite(session.key.partition)) return 0;
  Append(session.key, body);
  if (gate != nullptr) gate->lsn = last_lsn;
  return last_lsn;
}

session::Lsn ShardState::Append(const session::SessionKey& key, const session::RecordBody& body) {
  if (!cluster.MayWrite(key.partition)) return last_lsn;
  last_lsn = ports.store->Append(key, body);
  if (const auto* enqueued = std::get_if<session::Enqueued>(&body))
    waiting_bytes.Add(last_lsn, enqueued->cost(), *enqueued->message,
                      SharedBytes(*enqueued->message) > 0);
  return last_lsn;
}

session::Lsn ShardState::AppendRetained(const mqtt::MessagePtr& message) {
  last_lsn = ports.store->AppendRetained(message);
  waiting_bytes.Add(last_lsn, message->cost(), *message, /*shared=*/false);
  return last_lsn;
}

}  // namespace skein::shard

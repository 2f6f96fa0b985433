#include "broker/receipts/withdrawals.h"

#include "broker/receipts/receipt.h"

namespace skein::shard::receipts {

std::shared_ptr<const Withdrawal> Withdrawals::Begin(std::string_view client_id,
                                                     std::string_view message_id) {
  const auto withdrawal = std::make_shared<Withdrawal>();
  const session::Session* const session = sessions_.Find(client_id);
  if (session == nullptr) {
    withdrawal->state = State::kNoSession;
    return withdrawal;
  }
  withdrawal->message_id = message_id;
  withdrawal->session = {session->slot(), session->token()};
  withdrawal->state = Read(*session, withdrawal);
  return withdrawal;
}

// The store has all messages of a durable session, also those in memory.
Withdrawal::State Withdrawals::Read(const session::Session& session,
                                    const std::shared_ptr<Withdrawal>& withdrawal) {
  const uint64_t sequence = SequenceOf(withdrawal->message_id);
  if (!session.recorded() || sequence > session.last_sequence()) return State::kNotQueued;
  if (!cluster_.Serves(session.key) || pages_.free_reads == 0 || ++withdrawal->tries > kTries)
    return State::kBusy;
  withdrawal->cursor.Seek(sequence);
  const auto on_page = [this, withdrawal](const CursorPage* page) {
    withdrawal->state = OnPage(*page, withdrawal);
  };
  journal_.queues().Read(session, journal_.last(), &withdrawal->cursor, &pages_, on_page);
  return State::kReading;
}

Withdrawal::State Withdrawals::OnPage(const CursorPage& page,
                                      const std::shared_ptr<Withdrawal>& withdrawal) {
  session::Session* const session = sessions_.Find(withdrawal->session);
  if (session == nullptr || !cluster_.Serves(session->key)) return State::kBusy;
  if (page.stale) return Read(*session, withdrawal);
  if (page.entries.empty()) return State::kNotQueued;
  const session::StoredDelivery& entry = page.entries.front();
  if (entry.released || entry.share ||
      MessageId(session->key, entry.sequence, *entry.message) != withdrawal->message_id)
    return State::kNotQueued;
  if (!stored_.EndIfWaiting(session, entry, {ReceiptOutcome::kWithdrawn})) return State::kSent;
  withdrawal->lsn = journal_.last();
  env_.stats.messages_withdrawn.Add();
  if (tracing_.on())
    tracing_.Note(trace::Step::kDropped, *session, *entry.message, "an operator has withdrawn it");
  quota_.Review(*session);
  if (session->connected()) stored_.Fetch(session);
  return State::kWithdrawn;
}

}  // namespace skein::shard::receipts

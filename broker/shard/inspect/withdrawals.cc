#include "broker/shard/inspect/withdrawals.h"

#include <algorithm>

#include "broker/shard/groups/job_copies.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::shard::receipts {
namespace {

// The message was sent into a connection of the connector that has ended, and not again since.
bool IsHeldResend(session::Session* queue, const session::StoredDelivery& entry) {
  if (!queue->of_connector() || entry.qos != Qos::kAtLeastOnce || entry.packet_id == 0)
    return false;
  const auto* const sent = queue->outbound().Find(entry.packet_id);
  return sent != nullptr && !sent->outstanding && sent->delivery.sequence == entry.sequence;
}

}  // namespace

std::shared_ptr<const Withdrawal> Withdrawals::Begin(std::string_view client_id,
                                                     std::string_view message_id, bool force) {
  const auto withdrawal = std::make_shared<Withdrawal>();
  session::Session* const session = sessions_.Find(client_id);
  if (session == nullptr || session->of_stream) {
    withdrawal->state = State::kNoSession;
    return withdrawal;
  }
  withdrawal->message_id = message_id;
  withdrawal->force = force;
  if (session->recorded()) {
    BeginWalk(*session, withdrawal);
  } else {
    withdrawal->state = EndJobOfTransient(session, *withdrawal);
    if (withdrawal->state == State::kWithdrawn) withdrawal->lsn = journal_.last();
  }
  return withdrawal;
}

// The store has all messages of a durable session, also those in memory.
void Withdrawals::BeginWalk(const session::Session& session,
                            const std::shared_ptr<Withdrawal>& withdrawal) {
  using Walk = jobs::QueueWalk;
  walks_.remove_if([](const Walk& each) { return each.state != Walk::State::kReading; });
  const uint64_t sequence = SequenceOf(withdrawal->message_id);
  Walk& walk = walks_.emplace_back();
  walk.Reset(session, sequence, std::min(sequence, session.last_sequence()));
  walk.visit = [this, withdrawal](session::Session* queue, const session::StoredDelivery& entry) {
    withdrawal->state = End(queue, entry, *withdrawal);
    if (withdrawal->state == State::kWithdrawn) withdrawal->lsn = journal_.last();
    return Walk::Step::kFinish;
  };
  walk.on_stop = [&walk, withdrawal] {
    if (withdrawal->state != State::kReading) return;
    withdrawal->state = walk.state == Walk::State::kFinished ? State::kNotQueued : State::kBusy;
  };
  walker_.Resume(&walk);
}

Withdrawal::State Withdrawals::End(session::Session* session, const session::StoredDelivery& entry,
                                   const Withdrawal& withdrawal) {
  if (entry.released ||
      MessageId(session->key, entry.sequence, *entry.message) != withdrawal.message_id)
    return State::kNotQueued;
  return EndEntry(session, entry, withdrawal.force);
}

Withdrawal::State Withdrawals::EndEntry(session::Session* session,
                                        const session::StoredDelivery& entry, bool force) {
  if (stored_.EndIfWaiting(session, entry, queues::Fate::Withdrawn())) return State::kWithdrawn;
  if (session->connected() && !IsHeldResend(session, entry)) return State::kSent;
  if (entry.packet_id == 0) return State::kNotQueued;  // on its way to a worker, or dropped
  if (!force) return State::kNeedsForce;
  stored_.EndSent(session, entry, queues::Fate::Withdrawn(/*sent=*/true));
  return State::kWithdrawn;
}

// Only a job with a copy on disk has an id.
Withdrawal::State Withdrawals::EndJobOfTransient(session::Session* worker,
                                                 const Withdrawal& withdrawal) {
  const session::SessionKey copies = groups::JobCopies::KeyOf(*worker);
  const uint64_t sequence = SequenceOf(withdrawal.message_id);
  if (copies.number == 0 || sequence == 0) return State::kNotQueued;
  if (!cluster_.Serves(copies) && !journal_.IsBorrowed(copies.partition)) return State::kBusy;
  bool found = false;
  worker->outbound().ForEach([&](const session::Delivery& each, PacketId) {
    found = each.sequence == sequence && each.message &&
            MessageId(copies, sequence, *each.message) == withdrawal.message_id;
    return !found;
  });
  if (!found) return State::kNotQueued;
  const std::optional<session::Delivery> job = worker->outbound().Take(sequence);
  if (!job) return State::kSent;
  stored_.EndLoaded(worker, *job, queues::Fate::Withdrawn());
  quota_.Review(*worker);
  deliverer_.Pump(*worker);  // the job may have held up others
  return State::kWithdrawn;
}

}  // namespace skein::shard::receipts

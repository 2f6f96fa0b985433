#include "broker/shard/queues/stored_queues.h"

#include <algorithm>
#include <utility>

#include "broker/session/job_labels.h"

namespace skein::shard::queues {

using session::Outbound;
using session::Session;
using session::StoredQueue;

bool StoredQueues::MustStore(const Session& session) const {
  if (!session.connected() || session.stored.messages > 0) return true;
  const Outbound* outbound = session.outbound_if_any();
  return outbound != nullptr && (outbound->queued() >= env_.limits.queue_page_messages ||
                                 outbound->queued_bytes() >= env_.limits.queue_page_bytes);
}

void StoredQueues::Enqueue(Session* session, session::Delivery&& delivery) {
  Outbound& outbound = session->outbound();
  if (delivery.portion != 0) outbound.SetPortions(session->portions());
  outbound.Enqueue(std::move(delivery));
}

void StoredQueues::Add(Session* session, session::Delivery&& delivery) {
  delivery.portion = portions_.Open(*session, *delivery.message, &delivery.share);
  if (!MustStore(*session)) return Enqueue(session, std::move(delivery));
  if (delivery.portion != 0) Portions::OnStored(*session, delivery);
  if (session->of_stream) [[unlikely]] {
    grown_streams_.insert(session->slot());
    session::QueueNotes& notes = session->notes();
    notes.lowest = std::min(notes.lowest, delivery.message->received_at());
    notes.highest = std::max(notes.highest, delivery.message->received_at());
  }
  StoredQueue& stored = session->stored;
  if (stored.messages == 0) {
    stored.cursor.Seek(delivery.sequence);
    stored.oldest = delivery.sequence;
    stored.since = env_.now;
    if (!session->has_queued()) stored.holes = 0;
  }
  ++stored.messages;
  stored.last_lsn = delivery.lsn;
  session->CountStored(delivery.cost);
}

void StoredQueues::Uncount(Session* session, uint64_t cost) {
  session->UncountStored(std::min(cost, session->stored.bytes));
  if (session->stored.messages > 0) --session->stored.messages;
  if (session->stored.messages == 0 && session->portions() != nullptr)
    Portions::OnStoreEmpty(*session);
}

bool StoredQueues::DropOldest(Session* session, session::Room bound) {
  Fate fate = Fate::AtBound(bound);
  Outbound* outbound = session->outbound_if_any();
  if (outbound != nullptr && !outbound->queue_empty()) {
    ends_.EndLoaded(*session, outbound->TakeFront(), fate);
    return true;
  }
  StoredQueue& stored = session->stored;
  if (stored.messages <= stored.sent || stored.oldest > session->last_sequence()) return false;
  // What the message costs only the store knows; the sum is exact again once the queue was read.
  const uint64_t cost = session->OldestStoredCost();
  if (stored.cursor.next() == stored.oldest) stored.cursor.Seek(stored.oldest + 1);
  journal_.queues().Omit(session->key, stored.oldest++);
  session::RecordBody record = session::DroppedOldest{stored.oldest, 1, cost};
  // That record would also remove the jobs that a declared queue has lent.
  if (session->of_queue()) record = session::Completed{stored.oldest - 1, cost};
  Uncount(session, cost);
  if (session::TenantPortions* const portions = session->portions();
      portions && portions->occupied() == 1) {
    env_.tenants[portions->Only()].Count(tenants::kDropped);
    portions->Remove(portions->Only(), cost);
  }
  fate.why = "the oldest message of the queue, which is full: limits.queue_drop is oldest";
  stored.removed_lsn = stored.last_lsn = ends_.EndUnread(*session, 1, record, fate);
  return true;
}

void StoredQueues::DropBelow(Session* stream, uint64_t below, uint64_t cost,
                             std::optional<session::Room> bound) {
  StoredQueue& stored = stream->stored;
  const session::DroppedOldest record{below, below - stored.oldest, cost};
  stored.messages -= std::min(stored.messages, record.messages);
  stream->UncountStored(stored.messages == 0 ? stored.bytes : std::min(cost, stored.bytes));
  SkipTo(stream, below);
  if (bound) {
    ends_.EndUnread(*stream, record.messages, record, Fate::AtBound(*bound));
  } else {
    journal_.Record(*stream, record, nullptr);
  }
}

void StoredQueues::Remove(Session* session, const session::StoredDelivery& entry) {
  OnRemoved(session, entry,
            journal_.Record(*session, session::Completed{entry.sequence, entry.cost}, nullptr));
}

void StoredQueues::OnRemoved(Session* session, const session::StoredDelivery& entry,
                             session::Lsn lsn) {
  StoredQueue& stored = session->stored;
  stored.removed_lsn = stored.last_lsn = lsn;
  stored.cursor.Cancel();  // so that Fetch() can read again at once
  journal_.queues().Omit(session->key, entry.sequence);
  if (session->portions() != nullptr) portions_.OnRemoved(*session, entry);
  Uncount(session, stored.messages == 1 ? stored.bytes : entry.cost);
  if (entry.packet_id != 0 && stored.sent > 0) --stored.sent;
  if (session->of_queue()) journal_.queues().SetLent(session->key, entry.sequence, false);
  if (entry.packet_id != 0 || entry.sequence > std::max(stored.cursor.next(), stored.oldest))
    return;
  SkipTo(session, std::max(entry.sequence + 1, stored.oldest));
  stored.since = std::max(stored.since, entry.message->received_at());
  // The messages in memory come back before it.
  if (session->waiting_messages() > stored.messages) stored.holes = std::max(stored.holes, 1U);
}

void StoredQueues::Lend(Session* session, const session::StoredDelivery& entry) {
  StoredQueue& stored = session->stored;
  if (session->has_payloads()) session->RemovePayload(entry.sequence);
  if (session->portions() != nullptr) portions_.OnRemoved(*session, entry);
  Uncount(session, stored.messages == 1 ? stored.bytes : entry.cost);
  stored.since = std::max(stored.since, entry.message->received_at());
}

void StoredQueues::MarkLent(Session* queue, session::StoredDelivery* job) {
  if (queue->portions() != nullptr) portions_.OnRemoved(*queue, *job);
  journal_.queues().SetLent(queue->key, job->sequence, true);
  job->packet_id = QueueReader::kLentId;
  ++queue->stored.sent;
  queue->stored.holes = std::max(queue->stored.holes, 1U);
}

void StoredQueues::MarkReturned(Session* queue, session::StoredDelivery* job) {
  journal_.queues().SetLent(queue->key, job->sequence, false);
  job->packet_id = 0;
  StoredQueue& stored = queue->stored;
  --stored.sent;
  stored.oldest = std::min(stored.oldest, job->sequence);
  stored.cursor.Seek(std::min(stored.cursor.next(), job->sequence));
  portions_.OnReturned(*queue, *job);
}

void StoredQueues::OutdatePages(Session* session) {
  session->stored.cursor.Cancel();  // so that Fetch() can read again at once
  journal_.queues().MarkStale(session->key);
  if (session->shares) on_outdated_(*session, 0);
}

// Its record is not cancelled: the publisher's PUBACK would then wait for no record at all.
void StoredQueues::RemoveLoaded(Session* session, const session::Delivery& delivery) {
  journal_.RecordFinished(*session, {delivery.sequence, session::kNoLsn, delivery.cost});
  session->stored.holes = std::max(session->stored.holes, 1U);
}

void StoredQueues::End(Session* session, const session::StoredDelivery& entry, const Fate& fate) {
  OnRemoved(session, entry,
            ends_.EndStored(*session, entry, session::Completed{entry.sequence, entry.cost}, fate));
  if (entry.share) on_outdated_(*session, entry.sequence);
}

// The client may hold the packet id of a QoS 2 message, and only PUBREL frees it there.
void StoredQueues::EndSent(Session* session, const session::StoredDelivery& entry,
                           const Fate& fate) {
  if (session->connected())
    return ends_.EndInFlight(*session, session->outbound().Find(entry.packet_id), fate);
  if (entry.qos != Qos::kExactlyOnce || session->of_queue()) return End(session, entry, fate);
  session->stored.removed_lsn = session->stored.last_lsn =
      ends_.EndStored(*session, entry, session::Released{entry.sequence}, fate);
  ++session->stored.released;
  OutdatePages(session);
}

void StoredQueues::EndLoaded(Session* session, const session::Delivery& delivery,
                             const Fate& fate) {
  ends_.EndLoaded(*session, delivery, fate);
  session->stored.holes = std::max(session->stored.holes, 1U);
}

bool StoredQueues::EndIfWaiting(Session* session, const session::StoredDelivery& entry,
                                const Fate& fate) {
  if (StillWaits(*session, entry)) {
    if (entry.sequence > FirstStored(*session)) ++session->stored.holes;
    End(session, entry, fate);
    return true;
  }
  Outbound* const outbound = session->outbound_if_any();
  const auto loaded = outbound == nullptr ? std::nullopt : outbound->Take(entry.sequence);
  if (loaded) EndLoaded(session, *loaded, fate);
  return loaded.has_value();
}

void StoredQueues::SkipTo(Session* session, uint64_t sequence) {
  StoredQueue& stored = session->stored;
  if (stored.cursor.next() >= stored.oldest) stored.cursor.Seek(sequence);  // else some were sent
  stored.oldest = sequence;
}

void StoredQueues::Unload(Session* session) {
  StoredQueue& stored = session->stored;
  OutdatePages(session);
  if (session->notes_if_any() != nullptr) session->notes().uncut = 0;
  if (session->portions() != nullptr) Portions::OnUnloaded(*session);
  const Outbound* outbound = session->outbound_if_any();
  if (outbound == nullptr) return;
  const Outbound::Contents contents = outbound->contents();
  if (contents.messages > 0) {
    if (stored.messages == 0) stored.since = env_.now;
    if (!outbound->queue_empty())
      stored.since = std::min(stored.since, outbound->front().message->received_at());
    if (contents.first_waiting != 0) {
      stored.oldest = contents.first_waiting;
    } else if (stored.messages == 0) {
      stored.oldest = session->last_sequence() + 1;
    }
    stored.cursor.Seek(contents.first_sequence);
    stored.messages += contents.messages;
    stored.sent += static_cast<uint32_t>(outbound->in_flight());
    stored.released += contents.released;
    session->CountStored(contents.bytes);
  }
  stored.removed_lsn = stored.last_lsn = journal_.last();
  session->DropOutbound();
}

uint64_t StoredQueues::Forget(Session* session) {
  StoredQueue& stored = session->stored;
  uint64_t lost = stored.messages;
  session->UncountStored(stored.bytes);
  stored.messages = stored.sent = stored.released = 0;
  OutdatePages(session);
  if (const Outbound* outbound = session->outbound_if_any()) lost += outbound->queued();
  session->DropOutbound();
  if (session->portions() != nullptr) session->portions()->Clear();
  return lost;
}

void StoredQueues::Fetch(Session* session) {
  StoredQueue& stored = session->stored;
  if (stored.messages == 0 || stored.cursor.reading() || stored.moving > 0) return;
  const Outbound* outbound = session->outbound_if_any();
  if (outbound != nullptr && (outbound->queued() > env_.limits.queue_page_messages / 2 ||
                              outbound->queued_bytes() > env_.limits.queue_page_bytes))
    return;
  // A page of a long queue is durable already: it need not wait for the newest messages.
  const uint64_t not_durable = journal_.last() - std::min(journal_.durable(), journal_.last());
  const session::Lsn after =
      stored.messages > not_durable + pages_.messages
          ? std::max(stored.removed_lsn, std::min(journal_.durable(), stored.last_lsn))
          : stored.last_lsn;
  pages_.Read(*session, after, &stored.cursor, {session, after});
}

void StoredQueues::TakePages() {
  while (auto read = pages_.Take())
    OnPage(read->purpose.session, read->purpose.after, &read->page);
}

void StoredQueues::OnPage(Session* session, session::Lsn after, CursorPage* page) {
  StoredQueue& stored = session->stored;
  for (session::StoredDelivery& entry : page->entries)
    TakeEntry(session, &entry);
  if (page->end && stored.last_lsn <= after) {
    // What is still counted was an estimate.
    session->UncountStored(stored.bytes);
    stored.messages = stored.sent = stored.released = 0;
    if (session->portions() != nullptr) Portions::OnStoreEmpty(*session);
  } else if (stored.messages == 0) {
    stored.messages = 1;  // there is more, whatever the count says
  }
  on_loaded_(*session);
}

void StoredQueues::TakeEntry(Session* session, session::StoredDelivery* entry) {
  // One that was dropped while the page was on its way is not counted any more.
  if (entry->packet_id != 0 || entry->sequence >= session->stored.oldest) {
    if (session::TenantPortions* const portions = session->portions()) {
      portions_.OnRemoved(*session, *entry);
      portions->uncounted_from = std::max(portions->uncounted_from, entry->sequence + 1);
    }
    Uncount(session, entry->cost);
  }
  session::Delivery delivery;
  delivery.message = std::move(entry->message);
  delivery.ids = session::SubscriptionIds(entry->subscription_ids);
  delivery.qos = entry->qos;
  delivery.retain = entry->retain;
  delivery.cost = static_cast<uint32_t>(entry->cost);
  delivery.sequence = entry->sequence;
  delivery.share = std::move(entry->share);
  if (delivery.share && delivery.message)
    session->had_retry |= session::IsRetried(*delivery.message);
  if (entry->packet_id != 0) {
    if (session->stored.sent > 0) --session->stored.sent;
    if (entry->released && session->stored.released > 0) --session->stored.released;
    session->outbound().Restore(
        std::move(delivery), entry->packet_id,
        entry->released ? Outbound::State::kReleased : Outbound::State::kPublished);
    return;
  }
  session->stored.oldest = std::max(session->stored.oldest, entry->sequence + 1);
  session->stored.since = std::max(session->stored.since, delivery.message->received_at());
  delivery.portion = portions_.Open(*session, *delivery.message, &delivery.share);
  Enqueue(session, std::move(delivery));
}

}  // namespace skein::shard::queues

// The parts of durable sessions' queues that are in the store only.
//
// Purpose: memory holds what a connected client is about to be sent, at most about a page a
// session; everything else of a durable session's queue is in the store, and of an offline session
// all of it. Here is decided what stays where, and pages are asked for and taken. Thread: confined
// to the shard. Limits: Limits::queue_page_messages and queue_page_bytes; one page on its way a
// session.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/delivery_ends.h"
#include "broker/shard/queues/portions.h"

namespace skein::shard::queues {

// The lowest sequence that waits in the store only.
inline uint64_t FirstStored(const session::Session& session) {
  return std::max(session.stored.cursor.next(), session.stored.oldest);
}

// The client may have received the message since the page was read.
inline bool StillWaits(const session::Session& session, const session::StoredDelivery& entry) {
  return entry.packet_id == 0 && session.stored.messages > 0 &&
         entry.sequence >= FirstStored(session);
}

class StoredQueues : private Uses<Env, Journal> {
 public:
  // Called when a page of the session's queue has been put into memory.
  using OnLoaded = std::function<void(session::Session& session)>;
  // Called for members of shared groups, when a page that was read earlier may be wrong: the
  // message with that sequence has ended, or with 0, the session's memory has returned to the
  // store.
  using OnOutdated = std::function<void(const session::Session& session, uint64_t sequence)>;

  StoredQueues(Uses uses, DeliveryEnds* ends, Portions* portions, OnLoaded on_loaded,
               OnOutdated on_outdated)
      : Uses(uses),
        ends_(*ends),
        portions_(*portions),
        on_loaded_(std::move(on_loaded)),
        on_outdated_(std::move(on_outdated)) {}

  // Puts a recorded delivery at the end of the queue: into memory, or into the store only.
  void Add(session::Session* session, session::Delivery&& delivery);
  // The session has been loaded with a queue.
  void OnRestored(session::Session* session) { portions_.OnRestored(session); }
  // The queue is full: its oldest waiting message goes. False if there is none. A message that is
  // in the store only goes unread, and so without a receipt. Its tenant must be known without
  // reading it.
  bool DropOldest(session::Session* session, session::Room bound);

  // The streams that Add() has given a message. streams::Keeper empties the set.
  absl::btree_set<SessionSlot>& grown_streams() { return grown_streams_; }
  // A stream's messages below that sequence go unread. bound: the quota that they go for, if any.
  void DropBelow(session::Session* stream, uint64_t below, uint64_t cost,
                 std::optional<session::Room> bound);
  // A message that is in the store only, as a page has shown it, moves to another queue.
  void Remove(session::Session* session, const session::StoredDelivery& entry);
  // The same for a message below FirstStored(), but the caller appends Completed later.
  void Lend(session::Session* session, const session::StoredDelivery& entry);
  // A waiting job of an ordered queue stays there while a worker runs it, and counts as sent. No
  // record says so.
  void MarkLent(session::Session* queue, session::StoredDelivery* job);
  void MarkReturned(session::Session* queue, session::StoredDelivery* job);
  // Remove() for a message that was taken out of memory.
  void RemoveLoaded(session::Session* session, const session::Delivery& delivery);
  // Such messages end.
  void End(session::Session* session, const session::StoredDelivery& entry, const Fate& fate);
  void EndLoaded(session::Session* session, const session::Delivery& delivery, const Fate& fate);
  // Ends a message of a page that is not stale, wherever it waits. False: it waits no more.
  bool EndIfWaiting(session::Session* session, const session::StoredDelivery& entry,
                    const Fate& fate);
  // Ends a message of such a page that is in flight. The session must be offline, or have the
  // message in memory with QoS 1, and not yet sent on this connection.
  void EndSent(session::Session* session, const session::StoredDelivery& entry, const Fate& fate);
  // No message before this one waits in the store only.
  static void SkipTo(session::Session* session, uint64_t sequence);

  // The client is gone: what was in memory is left to the store.
  void Unload(session::Session* session);

  // The session ends. Returns how many messages are lost with it.
  uint64_t Forget(session::Session* session);

  // Asks for the next page when memory runs low.
  void Fetch(session::Session* session);
  void TakePages();

 private:
  struct Fetched {
    session::Session* session;
    session::Lsn after;
  };

  // Whether a recorded delivery has to stay in the store only.
  bool MustStore(const session::Session& session) const;
  // Needs the Delivery::portion of Portions::Open().
  static void Enqueue(session::Session* session, session::Delivery&& delivery);
  // after: the page shows all records up to this one.
  void OnPage(session::Session* session, session::Lsn after, CursorPage* page);
  // The record `lsn` has taken the message out of the store.
  void OnRemoved(session::Session* session, const session::StoredDelivery& entry, session::Lsn lsn);
  void OutdatePages(session::Session* session);
  void TakeEntry(session::Session* session, session::StoredDelivery* entry);
  void Uncount(session::Session* session, uint64_t cost);

  DeliveryEnds& ends_;
  Portions& portions_;
  const OnLoaded on_loaded_;
  const OnOutdated on_outdated_;
  PageReads<Fetched> pages_{&journal_.queues(),
                            {env_.limits.queue_page_messages, env_.limits.queue_page_bytes}};
  absl::btree_set<SessionSlot> grown_streams_;
};

}  // namespace skein::shard::queues

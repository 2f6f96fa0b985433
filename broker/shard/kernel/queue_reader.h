// Moves the cursors of a shard's parts through stored queues.
//
// Purpose: asks the store for the page at a cursor, and gives the page to the read's handler. The
// rules for what a page shows, and for when it is stale, are here. Thread: confined to the shard.
// Limits: each part has its own PageBudget.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "broker/base/declared_queue.h"
#include "broker/session/queue_cursor.h"
#include "broker/session/session.h"

namespace skein::shard {

class Journal;

// The size of a part's pages, and how many of them the store reads at a time.
struct PageBudget {
  uint32_t messages = 0;
  uint64_t bytes = 0;
  size_t free_reads = SIZE_MAX;  // a cancelled read counts until the store has answered
};

struct CursorPage : session::QueuePage {
  uint64_t from = 0;   // where the page begins
  bool stale = false;  // it may show messages that have left the queue; the cursor has not moved
};

class QueueReader {
 public:
  using Handler = std::function<void(CursorPage* page)>;

  QueueReader(Journal* journal, session::SessionStore* store,
              const std::vector<DeclaredQueue>* declared)
      : journal_(journal), store_(store), declared_(*declared) {}

  // Reads a queue that has no session. The page shows the records up to `after`. A later Deliver()
  // moves the cursor behind the page and calls the handler. The budget must have a free read.
  void Read(const session::SessionKey& queue, session::Lsn after, session::QueueCursor* cursor,
            PageBudget* budget, Handler handler, session::StreamRange range = {});
  // The same for a session's queue. The page shows no message that the client has acknowledged.
  void Read(const session::Session& session, session::Lsn after, session::QueueCursor* cursor,
            PageBudget* budget, Handler handler);
  // Marks the queue's pages that are on their way as stale.
  void MarkStale(const session::SessionKey& queue);
  // The message has left the queue, so the pages that are on their way will not show it.
  void Omit(const session::SessionKey& queue, uint64_t sequence);

  // Pages show a job that its ordered queue has lent with kLentId, as if it had been sent.
  static constexpr PacketId kLentId = 1;
  void SetLent(const session::SessionKey& queue, uint64_t sequence, bool lent);

  // Calls the handlers of the pages that have arrived. Returns true if there were any.
  bool Deliver() {
    store_->TakePages(&pages_);
    if (pages_.empty()) return false;
    CallHandlers();
    return true;
  }

 private:
  struct Pending {
    explicit Pending(session::QueueCursor* cursor) : from(cursor->next()), link(cursor) {}

    uint64_t from;
    bool stale = false;
    absl::flat_hash_set<uint64_t> omitted;
    PageBudget* budget = nullptr;
    Handler handler;
    session::QueueCursor::Link link;
  };

  void CallHandlers();
  // Gives the job the group that its declared queue has now.
  void FollowQueue(session::StoredDelivery* job) const;

  Journal* const journal_;
  session::SessionStore* const store_;
  const std::vector<DeclaredQueue>& declared_;
  uint64_t last_token_ = 0;
  std::map<std::pair<session::SessionKey, uint64_t>, Pending> pending_;  // by queue and token
  absl::flat_hash_set<std::tuple<session::PartitionId, uint64_t, uint64_t>> lent_;
  std::vector<session::QueuePage> pages_;
};

}  // namespace skein::shard

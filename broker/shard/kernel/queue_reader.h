// Moves the cursors of a shard's parts through stored queues.
//
// Purpose: asks the store for the page at a cursor, and keeps the page until its part takes it
// (PageReads). The rules for what a page shows, and for when it is stale, are here. Thread:
// confined to the shard. Limits: each part has its own PageBudget.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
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
  QueueReader(Journal* journal, session::SessionStore* store,
              const std::vector<DeclaredQueue>* declared)
      : journal_(journal), store_(store), declared_(*declared) {}

  // Reads a queue that has no session. The page shows the records up to `after`. The budget must
  // have a free read. Returns the read's token.
  uint64_t Read(const session::SessionKey& queue, session::Lsn after, session::QueueCursor* cursor,
                PageBudget* budget, session::StreamRange range = {});
  // The same for a session's queue. The page shows no message that the client has acknowledged.
  uint64_t Read(const session::Session& session, session::Lsn after, session::QueueCursor* cursor,
                PageBudget* budget);
  // Marks the queue's pages that are on their way as stale.
  void MarkStale(const session::SessionKey& queue);
  // The message has left the queue, so the pages that are on their way will not show it.
  void Omit(const session::SessionKey& queue, uint64_t sequence);

  // Pages show a job that its ordered queue has lent with kLentId, as if it had been sent.
  static constexpr PacketId kLentId = 1;
  void SetLent(const session::SessionKey& queue, uint64_t sequence, bool lent);

  // Gets the pages that the store has read. Returns true if there are any. The parts then take all
  // of them, in the store's order.
  bool Collect() {
    store_->TakePages(&pages_);
    if (pages_.empty()) return false;
    FindNextBudget();
    return true;
  }
  size_t pages_left() const { return pages_.size() - next_; }
  bool IsNextFor(const PageBudget& budget) const { return next_budget_ == &budget; }
  // These two need a next page. TakeNext() returns nothing if its read was cancelled.
  uint64_t next_token() const { return pages_[next_].token; }
  std::optional<CursorPage> TakeNext();

 private:
  struct Pending {
    explicit Pending(session::QueueCursor* cursor) : from(cursor->next()), link(cursor) {}

    uint64_t from;
    bool stale = false;
    absl::flat_hash_set<uint64_t> omitted;
    PageBudget* budget = nullptr;
    session::QueueCursor::Link link;
  };

  void FindNextBudget();
  // Gives the job the group that its declared queue has now.
  void FollowQueue(session::StoredDelivery* job) const;

  Journal* const journal_;
  session::SessionStore* const store_;
  const std::vector<DeclaredQueue>& declared_;
  uint64_t last_token_ = 0;
  std::map<std::pair<session::SessionKey, uint64_t>, Pending> pending_;  // by queue and token
  absl::flat_hash_set<std::tuple<session::PartitionId, uint64_t, uint64_t>> lent_;
  std::vector<session::QueuePage> pages_;
  size_t next_ = 0;                          // in pages_
  const PageBudget* next_budget_ = nullptr;  // of that page
};

}  // namespace skein::shard

// Walks through stored queues, for the parts that remove or move messages on an operator's order.
//
// Purpose: reads a range of one queue page by page, and shows each message to the walk's visitor.
// It reads a stale page again, and lets the session go on after each page. Thread: confined to the
// shard. Limits: the walker's PageBudget, and one page for each walk.
#pragma once

#include <cstdint>
#include <functional>

#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::jobs {

// The lowest sequence of a durable session's queue, in memory or not.
inline uint64_t FirstQueued(const session::Session& session) {
  const session::Outbound* const outbound = session.outbound_if_any();
  const uint64_t first_loaded = outbound == nullptr ? 0 : outbound->contents().first_sequence;
  return first_loaded != 0 ? first_loaded : session.stored.cursor.next();
}

// Its owner may destroy it at any time, except in its own callbacks.
struct QueueWalk {
  enum class State : uint8_t {
    kPaused,  // until QueueWalker::Resume()
    kReading,
    kFinished,
    kInterrupted,  // the session has ended, or it moves to another node
  };
  enum class Step : uint8_t {
    kNext,
    kPause,  // the walk resumes with the same message
    kFinish,
  };

  // Sets the range of sequences, and pauses. A page that is on its way is not shown.
  void Reset(const session::Session& queue, uint64_t first, uint64_t last_sequence);
  bool over() const { return state == State::kFinished || state == State::kInterrupted; }

  std::function<Step(session::Session* queue, const session::StoredDelivery& entry)> visit;
  std::function<void()> on_stop = [] {};  // called when the walk pauses or is over

  State state = State::kFinished;
  SessionRef session;
  uint64_t last = 0;
  int stale_pages = 0;  // in a row
  session::QueueCursor cursor;
};

class QueueWalker : private Uses<ClusterMap, Journal, SessionTable, Quota> {
 public:
  // A walk pauses after so many stale pages in a row, and while the budget has no free read.
  static constexpr int kMostStalePages = 8;

  QueueWalker(Uses uses, publish::Deliverer* deliverer, PageBudget pages)
      : Uses(uses), deliverer_(*deliverer), pages_(&journal_.queues(), pages) {}

  // Does nothing unless the walk is paused.
  void Resume(QueueWalk* walk);
  void TakePages();

 private:
  using State = QueueWalk::State;

  // Returns null if this shard does not serve the session now.
  session::Session* SessionOf(const QueueWalk& walk);
  // These return the walk's next state.
  State Read(QueueWalk* walk);
  State OnPage(const CursorPage& page, QueueWalk* walk);

  publish::Deliverer& deliverer_;
  PageReads<QueueWalk*> pages_;
};

}  // namespace skein::shard::jobs

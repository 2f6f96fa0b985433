#include "broker/shard/jobs/queue_walker.h"

namespace skein::shard::jobs {
namespace {

void SetStateOfWalk(QueueWalk::State state, QueueWalk* walk) {
  walk->state = state;
  if (state != QueueWalk::State::kReading) walk->on_stop();
}

}  // namespace

void QueueWalk::Reset(const session::Session& queue, uint64_t first, uint64_t last_sequence) {
  state = State::kPaused;
  session = {queue.slot(), queue.token()};
  last = last_sequence;
  cursor.Cancel();
  cursor.Seek(first);
}

void QueueWalker::Resume(QueueWalk* walk) {
  if (walk->state != State::kPaused) return;
  walk->stale_pages = 0;
  SetStateOfWalk(Read(walk), walk);
}

session::Session* QueueWalker::SessionOf(const QueueWalk& walk) {
  session::Session* const queue = sessions_.Find(walk.session);
  return queue != nullptr && cluster_.Serves(queue->key) ? queue : nullptr;
}

QueueWalk::State QueueWalker::Read(QueueWalk* walk) {
  const session::Session* const queue = SessionOf(*walk);
  if (queue == nullptr) return State::kInterrupted;
  if (!queue->recorded() || walk->cursor.next() > walk->last) return State::kFinished;
  if (pages_.free_reads == 0 || walk->stale_pages >= kMostStalePages) return State::kPaused;
  pages_.Read(*queue, journal_.last(), &walk->cursor, walk);
  return State::kReading;
}

void QueueWalker::TakePages() {
  while (const auto read = pages_.Take())
    SetStateOfWalk(OnPage(read->page, read->purpose), read->purpose);
}

QueueWalk::State QueueWalker::OnPage(const CursorPage& page, QueueWalk* walk) {
  using Step = QueueWalk::Step;
  session::Session* const queue = SessionOf(*walk);
  walk->stale_pages = page.stale ? walk->stale_pages + 1 : 0;
  if (queue == nullptr || !queue->recorded() || page.stale) return Read(walk);
  Step step = Step::kNext;
  for (const session::StoredDelivery& entry : page.entries) {
    step = entry.sequence > walk->last ? Step::kFinish : walk->visit(queue, entry);
    if (step == Step::kPause) walk->cursor.Seek(entry.sequence);
    if (step != Step::kNext) break;
  }
  quota_.Review(*queue);
  deliverer_.Pump(*queue);  // a removed message may have held up others
  if (step == Step::kPause) return State::kPaused;
  return step == Step::kFinish || page.end ? State::kFinished : Read(walk);
}

}  // namespace skein::shard::jobs

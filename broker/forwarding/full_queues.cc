#include "broker/forwarding/full_queues.h"

#include <algorithm>
#include <utility>

#include "broker/dispatch/queue_fullness.h"

namespace skein::shard {

using routing::Fullness;
using session::Session;

bool FullQueues::RunSome() {
  const bool node_full = state_.budgets.full();
  const bool disk_full = state_.ports.store->full();
  if (node_full && !node_full_) WarnNodeFull();
  if (node_full != node_full_ || disk_full != disk_full_) next_ = 0;
  node_full_ = node_full;
  disk_full_ = disk_full;
  for (const SessionRef& ref : std::exchange(state_.out.reviews, {})) {
    if (Session* const session = state_.sessions.Find(ref)) Review(*session);
  }
  const size_t slots = state_.sessions.slots();
  for (size_t left = kSlice; left > 0 && next_ < slots; --left) {
    if (Session* const session = state_.sessions.At(static_cast<SessionSlot>(next_++)))
      Review(*session);
  }
  const bool more = next_ < slots;
  if (!more) next_ = SIZE_MAX;
  busy_ = more || node_full || disk_full;
  return more;
}

void FullQueues::Review(Session& session) {
  session.in_review = false;
  // A queue that has refused throttles again on its way down.
  if (routing::Refuses(session.fullness) || !IsNearlyFull(state_, session)) {
    if (session.notes_if_any() != nullptr) session.notes().nearly_full_since = kNever;
  } else {
    TimeMs& since = session.notes().nearly_full_since;
    since = std::min(since, state_.now);
  }
  const Fullness fullness = FullnessOf(state_, session);
  if (std::exchange(session.fullness, fullness) == fullness) return;
  if (fullness == Fullness::kQueue) report_.Refusing(session);
  routes_.OnFullness(session);
}

void FullQueues::WarnNodeFull() {
  if (state_.options.id != 0 || state_.now < next_warning_) return;
  next_warning_ = state_.now + DropReport::kWarnEveryMs;
  state_.ports.log->Log(LogLevel::kWarn, "queue.node_full",
                        {{"limit", "max_total_queued_bytes"},
                         {"quota", state_.budgets.quota()},
                         {"queued_bytes", state_.budgets.used()},
                         {"action", "messages that would have to wait are refused"}});
}

}  // namespace skein::shard

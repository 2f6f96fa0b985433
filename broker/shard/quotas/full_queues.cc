#include "broker/shard/quotas/full_queues.h"

#include <algorithm>
#include <utility>

namespace skein::shard::queues {

using routing::Fullness;
using session::Session;

bool FullQueues::RunSome() {
  const bool node_full = quota_.budgets.full();
  const bool disk_full = journal_.disk_full();
  if (node_full && !node_full_) WarnNodeFull();
  if (node_full != node_full_ || disk_full != disk_full_ || AreUsersDue()) next_ = 0;
  node_full_ = node_full;
  disk_full_ = disk_full;
  for (const SessionRef& ref : std::exchange(quota_.reviews, {})) {
    if (Session* const session = sessions_.Find(ref)) Review(*session);
  }
  const size_t slots = sessions_.slots();
  for (size_t left = kSlice; left > 0 && next_ < slots; --left) {
    if (Session* const session = sessions_.At(static_cast<SessionSlot>(next_++))) Review(*session);
  }
  const bool more = next_ < slots;
  if (!more) next_ = SIZE_MAX;
  busy_ = more || node_full || disk_full || review_users_at_ != kNever;
  return more;
}

bool FullQueues::AreUsersDue() {
  const bool may_be_full = quota_.budgets.far_over_quota() ||
                           (env_.limits.max_user_queued_percent < 100 && quota_.any_marked());
  if (next_ != SIZE_MAX ||
      (review_users_at_ == kNever ? !may_be_full : env_.now < review_users_at_))
    return false;
  review_users_at_ = may_be_full ? env_.now + kReviewUsersMs : kNever;
  return true;
}

void FullQueues::Review(Session& session) {
  session.in_review = false;
  // Resets the timer of a refusing queue, so that it throttles again while it drains.
  if (routing::Refuses(session.fullness) || !quota_.IsNearlyFull(session)) {
    if (session.notes_if_any() != nullptr) session.notes().nearly_full_since = kNever;
  } else {
    TimeMs& since = session.notes().nearly_full_since;
    since = std::min(since, env_.now);
  }
  if (session.of_dead_letters()) {
    portions_.WatchLetters(session);
  } else if (session.of_queue()) {
    const Session* const letters = sessions_.Find(session::DeadLettersIdOf(session.client_id()));
    session.notes().dead_letters_full = letters != nullptr && portions_.CloseQueue(*letters);
  }
  const Fullness fullness = quota_.FullnessOf(session);
  if (!quota_.SetFullness(&session, fullness)) return;
  // If the dead letters are the cause, their own session has reported it.
  const bool for_letters = session.of_queue() && session.notes().dead_letters_full;
  if (fullness == Fullness::kQueue && !for_letters) report_.Refusing(session);
  routes_.OnFullness(session);
  if (!session.of_dead_letters()) return;
  if (Session* const queue = sessions_.Find(session::QueueIdOf(session.client_id())))
    Review(*queue);
}

void FullQueues::WarnNodeFull() {
  if (env_.options.id != 0 || env_.now < next_warning_) return;
  next_warning_ = env_.now + DropReport::kWarnEveryMs;
  env_.Log(LogLevel::kWarn, "queue.node_full",
           {{"limit", "max_total_queued_bytes"},
            {"quota", quota_.budgets.quota()},
            {"queued_bytes", quota_.budgets.used()},
            {"action", "messages that would have to wait are refused"}});
}

}  // namespace skein::shard::queues

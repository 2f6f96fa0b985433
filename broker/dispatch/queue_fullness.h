// Whether a session's queue holds up the publishers of its messages.
//
// Purpose: the one decision behind the marks on routes and behind the check before a delivery. It
// does not depend on the message, so that other shards and nodes can know it beforehand. Thread:
// reads the shard's state.
#pragma once

#include <cstdint>

#include "broker/dispatch/delivery_policy.h"
#include "broker/routing/fullness.h"
#include "broker/shard/state.h"

namespace skein::shard {

// A queue throttles its publishers for so long at most. A client that has not caught up by then is
// not helped by it.
inline constexpr TimeMs kThrottleAtMostMs = 5'000;

// The queue holds at least all but one in `parts` of a bound; parts = 0: all of it.
inline bool Reaches(const session::Session& session, const session::QueueBounds& bounds,
                    uint64_t parts) {
  const auto most = [parts](uint64_t bound) {
    return parts == 0 ? bound : bound - (bound / parts);
  };
  return session.unsent_messages() >= most(bounds.messages) ||
         session.held_bytes() >= most(bounds.bytes);
}

// Its client is connected and behind, and publishers will be refused if it stays so.
inline bool IsNearlyFull(const ShardState& state, const session::Session& session) {
  if (!session.connected() || !session.has_queued()) return false;
  const session::QueueBounds bounds = session.Bounds(state.limits);
  if (bounds.refuses && Reaches(session, bounds, 8)) return true;
  return session.budgeted() && state.limits.when_node_full == WhenNodeFull::kRefuse &&
         session.RefusesAtQuota(state.limits) && state.budgets.over_level();
}

inline routing::Fullness FullnessOf(const ShardState& state, const session::Session& session) {
  using routing::Fullness;
  if (session.recorded() && state.ports.store->full()) return Fullness::kDisk;
  if (session.connected() && !session.has_queued()) return Fullness::kNone;
  if (session.budgeted() && state.budgets.full() &&
      session.Refuses(session::Room::kFullTotal, state.limits))
    return Fullness::kNode;
  const session::QueueBounds bounds = session.Bounds(state.limits);
  // Once full, it stays so until there is room for more than a message.
  const uint64_t parts = session.fullness == Fullness::kQueue ? 16 : 0;
  if (bounds.refuses && session.has_queued() && Reaches(session, bounds, parts))
    return Fullness::kQueue;
  if (!IsNearlyFull(state, session)) return Fullness::kNone;
  const session::QueueNotes* const notes = session.notes_if_any();
  const bool in_vain =
      notes != nullptr && notes->nearly_full_since <= state.now - kThrottleAtMostMs;
  return in_vain ? Fullness::kNone : Fullness::kNearly;
}

// Of a fullness that refuses.
inline FullQueue WhyRefused(routing::Fullness fullness) {
  switch (fullness) {
    case routing::Fullness::kDisk:
      return {DropReason::kDiskFull, LimitHit::kReserveBytes};
    case routing::Fullness::kNode:
      return WhyFull(session::Room::kFullTotal);
    default:
      return {DropReason::kQueueRefuses, LimitHit::kQueueRules};
  }
}

}  // namespace skein::shard

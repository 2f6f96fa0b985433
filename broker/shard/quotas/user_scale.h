// Weighs what users hold of memory, sessions and subscriptions.
//
// Purpose: QuotaEnforcer's rounds weigh each session's queue. This class adds the other resources,
// says when they need a round, and finds the HeavyUsers in its result. Thread: confined to the
// shard. Limits: memory is estimated; a message counts for each session that waits for it.
#pragma once

#include <functional>
#include <utility>

#include "broker/shard/kernel/services.h"
#include "broker/shard/topology/holdings.h"

namespace skein::shard::queues {

class UserScale : private Uses<Env, ConnectionTable, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr TimeMs kEveryMs = 250;

  // Adds what users hold without a session on this shard.
  using WeighRest = std::function<void(Holdings*)>;

  UserScale(Uses uses, WeighRest rest) : Uses(uses), rest_(std::move(rest)) {}

  // Returns when a round is due, or kNever if no bound is near. takes_ms: a round's duration.
  TimeMs DueAt(TimeMs takes_ms) const;
  void Weigh(const session::Session& session, UserKey user, Holdings* holdings) const;
  void WeighWithoutSessions(Holdings* holdings) const { rest_(holdings); }
  // Updates the HeavyUsers from the sum of all shards.
  void Judge(const Holdings& node);

 private:
  // Returns how many of the bounds of sessions and subscriptions are near.
  int CountCrowded() const;
  uint64_t MemoryOf(const session::Session& session) const;

  const WeighRest rest_;
  TimeMs weighed_at_ = 0;
  int crowded_ = 0;  // at the last weighing
};

}  // namespace skein::shard::queues

// Weighs what users hold of memory, sessions and subscriptions.
//
// Purpose: QuotaEnforcer's rounds look at each session. This adds the rest of what the session's
// user holds, says when such a round is needed, and finds the HeavyUsers in its result. Thread:
// confined to the shard. Limits: memory is estimated; a message counts for each session that waits
// for it.
#pragma once

#include <functional>
#include <utility>

#include "broker/shard/services.h"
#include "broker/topology/holdings.h"

namespace skein::shard::queues {

class UserScale : private Uses<Env, ConnectionTable, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr TimeMs kEveryMs = 250;

  // Adds the memory that users hold without a session on this shard.
  using WeighRest = std::function<void(Tally* memory)>;

  UserScale(Uses uses, WeighRest rest) : Uses(uses), rest_(std::move(rest)) {}

  // When the next round is due; kNever: no bound is near. takes_ms: about how long one takes.
  TimeMs DueAt(TimeMs takes_ms) const;
  void Weigh(const session::Session& session, UserKey user, Holdings* holdings) const;
  void WeighWithoutSessions(Holdings* holdings) const { rest_(&holdings->of(Resource::kMemory)); }
  // The sum of all shards has come.
  void Judge(const Holdings& node);

 private:
  bool IsCrowded() const;
  uint64_t MemoryOf(const session::Session& session) const;

  const WeighRest rest_;
  TimeMs weighed_at_ = 0;
  bool was_crowded_ = false;
};

}  // namespace skein::shard::queues

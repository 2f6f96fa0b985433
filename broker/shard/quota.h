// How near the node is to its bounds, and who gives way there.
//
// Purpose: answers whether a queue holds up its publishers, and whether a user may have more
// memory, sessions or subscriptions. Beyond each of those three bounds, a reserve of an eighth is
// kept for the users that HeavyUsers spares. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>
#include <vector>

#include "broker/shard/heavy_users.h"
#include "broker/shard/journal.h"
#include "broker/shard/memory_watch.h"
#include "broker/shard/queue_budgets.h"
#include "broker/shard/session_table.h"

namespace skein::shard {

class Quota : private Uses<Env, Journal> {
 public:
  // A queue throttles its publishers for so long at most. A client that has not caught up by then
  // is
  // not helped by it.
  static constexpr TimeMs kThrottleAtMostMs = 5'000;

  explicit Quota(Uses uses) : Uses(uses) {}

  // --- queues
  // The decision behind the marks on routes and the check before a delivery. It does not depend on
  // the message, so other shards and nodes can know it beforehand.
  routing::Fullness FullnessOf(const session::Session& session) const;
  // The client is connected and behind, and publishers will be refused if it stays so.
  bool IsNearlyFull(const session::Session& session) const;
  // The session's queue has changed: FullQueues looks at it in this turn, if it may be full.
  void Review(session::Session& session) {
    if ((!tight && session.fullness == routing::Fullness::kNone) || session.in_review) return;
    session.in_review = true;
    reviews.push_back({session.slot(), session.token()});
  }
  // See QueueTrimmer::SweepDue().
  void NoteSweep(TimeMs due, TimeMs thorough_due) {
    sweep_due = std::min(sweep_due, due);
    thorough_sweep_due = std::min(thorough_sweep_due, thorough_due);
  }

  // --- memory, sessions and subscriptions
  bool MemoryAdmitsNobody() const;
  // The user may log in and subscribe.
  bool MemoryAdmits(std::string_view user) const;
  // The user loses what waits for its clients in memory, where that is much.
  bool LosesBacklogs(std::string_view user) const;
  // From so many sessions or subscriptions on, a shard has the users weighed. bound: the node's.
  uint64_t CrowdedAt(uint64_t bound) const;
  // The user may have one more session or subscription, of which the shard has `count`.
  bool MayAddOne(Resource resource, uint64_t count, uint64_t bound, std::string_view user) const;
  HeavyUsers& heavy(Resource resource) { return heavy_.at(static_cast<size_t>(resource)); }
  const HeavyUsers& heavy(Resource resource) const {
    return heavy_.at(static_cast<size_t>(resource));
  }

  QueueBudgets budgets{env_.options, env_.ports.queues, env_.ports.wake};
  QueueRules rules;                     // changed by SessionManager::SetQueueRules()
  Pressure pressure = Pressure::kNone;  // of the node's memory
  // Room is short, so each PUBLISH is checked before anybody is given it.
  bool tight = false;
  std::vector<SessionRef> reviews;
  // No queue has to be searched for expired messages before these times.
  TimeMs sweep_due = kNever;
  TimeMs thorough_sweep_due = kNever;

 private:
  std::array<HeavyUsers, kResources> heavy_;
};

}  // namespace skein::shard

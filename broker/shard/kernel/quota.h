// How near the node is to its bounds, and which users are limited there.
//
// Purpose: answers whether a queue holds up its publishers, and whether a user may have more
// memory, sessions or subscriptions. Beyond each of those three bounds, a reserve of an eighth is
// kept for the users that HeavyUsers spares. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/shard/kernel/heavy_users.h"
#include "broker/shard/kernel/journal.h"
#include "broker/shard/kernel/memory_watch.h"
#include "broker/shard/kernel/queue_budgets.h"
#include "broker/shard/kernel/session_table.h"

namespace skein::shard {

class Quota : private Uses<Env, Journal> {
 public:
  // The longest time for which a queue throttles its publishers. Throttling does not help a client
  // that has not caught up by then.
  static constexpr TimeMs kThrottleAtMostMs = 5'000;
  static constexpr TimeMs kHoldBackMs = 5'000;

  explicit Quota(Uses uses) : Uses(uses) {}

  // --- queues
  // The decision behind the marks on routes and the check before a delivery. It does not depend on
  // the message, so other shards and nodes can know it beforehand.
  routing::Fullness FullnessOf(const session::Session& session) const;
  // Returns true if the client is connected, but lags so far that publishers face refusal.
  bool IsNearlyFull(const session::Session& session) const;
  // Returns true if one of refused_filters matches.
  bool RefusesTopic(std::string_view topic) const;
  // Call when the session's queue has changed. FullQueues checks it this turn, if it may be full.
  void Review(session::Session& session) {
    if (budgets.has_grown()) [[unlikely]] {
      budgets.Exchange();
      tight |= budgets.over_level();
    }
    if (session.in_review) return;
    if (!tight && session.fullness == routing::Fullness::kNone && !NearsRefusal(session)) return;
    tight = session.in_review = true;
    reviews.push_back({session.slot(), session.token()});
  }
  // Call when a portion of the session may have become full. FullPortions checks it soon.
  void ReviewPortions(const session::Session& session) {
    portion_reviews.try_emplace(session.token(), SessionRef{session.slot(), session.token()});
  }
  // The queue's topics that begin with a tenant's prefix are refused for kHoldBackMs.
  void HoldBack(const session::Session& queue, std::string_view prefix);
  // Returns true if that is a change.
  bool SetFullness(session::Session* session, routing::Fullness fullness);
  // A queue of this shard throttles or refuses publishers.
  bool any_marked() const { return marked_ > 0 || !refused_filters.empty(); }
  // Returns true if a connector's dead letters can move to its queue, and lose none to the
  // connectors' quota.
  bool HasRoomToReplay(const session::Session& queue, const session::Session& dead) const;
  // See QueueTrimmer::SweepDue().
  void NoteSweep(TimeMs due, TimeMs thorough_due) {
    sweep_due = std::min(sweep_due, due);
    thorough_sweep_due = std::min(thorough_sweep_due, thorough_due);
  }

  // --- memory, sessions and subscriptions
  bool MemoryAdmitsNobody() const;
  // The user may log in and subscribe.
  bool MemoryAdmits(std::string_view user) const;
  // Returns true if memory pressure ends the large in-memory backlogs of this user's clients.
  bool LosesBacklogs(std::string_view user) const;
  // The count of sessions or subscriptions at which a shard has users weighed. bound: the node's.
  uint64_t CrowdedAt(uint64_t bound) const;
  // The user may have one more session or subscription, of which the shard has `count`.
  bool MayAddOne(Resource resource, uint64_t count, uint64_t bound, std::string_view user) const;
  HeavyUsers& heavy(Resource resource) { return heavy_.at(static_cast<size_t>(resource)); }
  const HeavyUsers& heavy(Resource resource) const {
    return heavy_.at(static_cast<size_t>(resource));
  }

  QueueBudgets budgets{env_.options, env_.ports.queues, env_.ports.wake};
  QueueBudgets connector_budgets{env_.options, env_.ports.connector_queues, env_.ports.wake,
                                 QueueBudgets::For::kConnectors};
  QueueRules rules;                     // changed by SessionManager::SetQueueRules()
  Pressure pressure = Pressure::kNone;  // of the node's memory
  bool memory_half_used = false;        // so the readers of streams are paced
  // Room is short, so each PUBLISH is checked before its first delivery.
  bool tight = false;
  std::vector<SessionRef> reviews;
  std::map<uint64_t, SessionRef> portion_reviews;  // by token
  // Until when, by the queue's token and the tenant's prefix. FullPortions forgets them.
  std::map<std::pair<uint64_t, std::string>, TimeMs> held_back;
  // Each is inside one tenant, and publishes to it are refused. Set by queues::FullPortions.
  using Filters = std::set<std::string, std::less<>>;
  Filters refused_filters;
  // No queue has to be searched for expired messages before these times.
  TimeMs sweep_due = kNever;
  TimeMs thorough_sweep_due = kNever;

 private:
  bool NearsRefusal(const session::Session& session) const;
  bool IsUserFull(const session::Session& session) const;

  size_t marked_ = 0;  // sessions whose fullness is not kNone
  std::array<HeavyUsers, kResources> heavy_;
};

}  // namespace skein::shard

// Refuses those tenants whose portions fill a shared queue, and no other tenant.
//
// Purpose: the part of each of the queue's filters that is inside such a tenant gets a marked
// route, so a message is refused where it is published. The same holds for a tenant whose dead
// letters fill a declared queue that keeps them all, and for Quota::HoldBack(). Thread: confined to
// the shard. Limits: a portion that has room again is noticed within kLookEveryMs. A client's
// shared subscription gets no mark, because another member may have room. Source of the rules:
// docs/adr/0048.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/queues/portions.h"
#include "broker/shard/route_sync/route_replica.h"

namespace skein::shard::queues {

class FullPortions final : public Module,
                           private Uses<Env, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr TimeMs kLookEveryMs = 100;

  FullPortions(Uses uses, const Portions* portions, routes::RouteReplica* routes,
               DropReport* report)
      : Uses(uses), portions_(*portions), routes_(*routes), report_(*report) {}

  // Call when a session of dead letters has changed.
  void WatchLetters(const session::Session& letters);
  // Returns true if the letters make their queue refuse all publishers.
  bool CloseQueue(const session::Session& letters) const;

  bool OnTurn() override {
    if (NextWake() <= env_.now) Look();
    return false;
  }
  TimeMs NextWake() const override {
    if (!quota_.portion_reviews.empty()) return 0;
    return !watched_.empty() && env_.tenants.used() ? look_at_ : kNever;
  }

 private:
  void Look();
  void AddFiltersOfLetters(session::Session& letters, Quota::Filters* filters);
  // Returns false if it refuses no tenant.
  bool AddFiltersOfQueue(session::Session& queue, Quota::Filters* filters);
  // The filters by which the queue takes acknowledged messages that no other queue could take.
  std::vector<std::string_view> FiltersOf(const session::Session& queue) const;

  const Portions& portions_;
  routes::RouteReplica& routes_;
  DropReport& report_;
  std::map<uint64_t, SessionRef> watched_;  // by token
  TimeMs look_at_ = 0;
};

}  // namespace skein::shard::queues

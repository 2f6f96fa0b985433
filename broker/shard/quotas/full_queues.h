// Tells all publishers which of this shard's queues refuse messages.
//
// Purpose: keeps Session::fullness equal to FullnessOf(), and updates the marks on the session's
// routes (routing/fullness.h). So a publish is refused where it enters, before any delivery. A
// session is reviewed when its queue changes (Quota::Review()). All sessions are reviewed when the
// node or its disk becomes full or has room again, and every kReviewUsersMs while a whole user may
// be full. Thread: confined to the shard. Limits: a full
// review takes kSlice sessions a turn.
#pragma once

#include <cstddef>

#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/quotas/full_portions.h"
#include "broker/shard/route_sync/route_replica.h"

namespace skein::shard::queues {

class FullQueues final : public Module, private Uses<Env, Journal, SessionTable, Quota> {
 public:
  static constexpr size_t kSlice = 2'000;
  static constexpr TimeMs kReviewUsersMs = 2'000;

  FullQueues(Uses uses, routes::RouteReplica* routes, DropReport* report, FullPortions* portions)
      : Uses(uses), routes_(*routes), report_(*report), portions_(*portions) {}

  bool OnTurn() override { return (quota_.tight || busy_ || !quota_.reviews.empty()) && RunSome(); }
  TimeMs NextWake() const override { return review_users_at_; }
  // Call when the queue rules have changed.
  void ReviewAll() {
    next_ = 0;
    busy_ = true;
  }

 private:
  bool RunSome();
  // Returns true if a full review is due, because a user may have become full or got room.
  bool AreUsersDue();
  void Review(session::Session& session);
  void WarnNodeFull();

  routes::RouteReplica& routes_;
  DropReport& report_;
  FullPortions& portions_;
  bool node_full_ = false;
  bool disk_full_ = false;
  bool busy_ = false;       // the node, the disk or a user is full, or a full review is under way
  size_t next_ = SIZE_MAX;  // the next slot of the full review
  TimeMs review_users_at_ = kNever;
  TimeMs next_warning_ = 0;
};

}  // namespace skein::shard::queues

// Tells all publishers which of this shard's queues refuse messages.
//
// Purpose: keeps Session::fullness true to FullnessOf(), and with it the marks on the session's
// routes (routing/fullness.h). So a publish is refused where it enters, before anybody has it.
// Sessions are looked at when their queue has changed (Quota::Review()), and all of them when
// the node or its disk has become full or has room again. Thread: confined to the shard. Limits:
// kSlice sessions a turn for the latter.
#pragma once

#include <cstddef>

#include "broker/queues/drop_report.h"
#include "broker/routes/route_replica.h"
#include "broker/shard/services.h"

namespace skein::shard::queues {

class FullQueues final : public Module, private Uses<Env, Journal, SessionTable, Quota> {
 public:
  static constexpr size_t kSlice = 2'000;

  FullQueues(Uses uses, routes::RouteReplica* routes, DropReport* report)
      : Uses(uses), routes_(*routes), report_(*report) {}

  bool OnTurn() override { return (quota_.tight || busy_ || !quota_.reviews.empty()) && RunSome(); }
  // Other rules hold.
  void ReviewAll() {
    next_ = 0;
    busy_ = true;
  }

 private:
  bool RunSome();
  void Review(session::Session& session);
  void WarnNodeFull();

  routes::RouteReplica& routes_;
  DropReport& report_;
  bool node_full_ = false;
  bool disk_full_ = false;
  bool busy_ = false;       // one of the two is so, or not all sessions have been looked at
  size_t next_ = SIZE_MAX;  // the slot at which that goes on
  TimeMs next_warning_ = 0;
};

}  // namespace skein::shard::queues

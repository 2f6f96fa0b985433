// Owns the parts that keep the shards' routes equal.
//
// Thread: confined to the shard.
#pragma once

#include "broker/shard/kernel/state.h"
#include "broker/shard/route_sync/enlistment.h"
#include "broker/shard/route_sync/route_check.h"
#include "broker/shard/route_sync/route_replica.h"
#include "broker/shard/route_sync/stale_routes.h"
#include "broker/shard/route_sync/table_sender.h"

namespace skein::shard::routes {

class RouteSync {
 public:
  RouteSync(const ShardState::Services& uses, groups::BacklogOwners* owners)
      : replica_(uses, owners),
        enlistment_(uses),
        tables_(uses),
        stale_(uses),
        check_(uses, &replica_, &stale_) {}

  RouteReplica& replica() { return replica_; }
  Enlistment& enlistment() { return enlistment_; }
  TableSender& tables() { return tables_; }
  StaleRoutes& stale() { return stale_; }
  RouteCheck& check() { return check_; }

 private:
  // In the order in which they use each other.
  RouteReplica replica_;
  Enlistment enlistment_;
  TableSender tables_;
  StaleRoutes stale_;
  RouteCheck check_;
};

}  // namespace skein::shard::routes

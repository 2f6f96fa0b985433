// What happens in the cluster, told to each part of a shard that it concerns.
//
// Purpose: links come up and break, partitions change owners, members come and go: ClusterMap keeps
// what is so, the others do what follows from it. Thread: confined to the shard. Source of the
// rules: docs/internals/architecture.md, "Several nodes".
#pragma once

#include <vector>

#include "broker/shard/catalog/catalog_keeper.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/partition/copies.h"
#include "broker/shard/partition/handover.h"
#include "broker/shard/publish/forwarder.h"
#include "broker/shard/retained/retained.h"
#include "broker/shard/route_sync/route_replica.h"

namespace skein::shard::partition {

class ClusterEvents final : public Module,
                            private Uses<Env, ClusterMap, Postbox, ConnectionTable, SessionTable,
                                         SubscriptionTable, Quota> {
 public:
  ClusterEvents(Uses uses, routes::RouteReplica* routes, publish::Forwarder* forwarder,
                Copies* copies, Handover* handover, clients::Lifecycle* lifecycle,
                catalog::CatalogKeeper* catalog, retained::Retained* retained,
                const Modules* modules)
      : Uses(uses),
        routes_(*routes),
        forwarder_(*forwarder),
        copies_(*copies),
        handover_(*handover),
        lifecycle_(*lifecycle),
        catalog_(*catalog),
        retained_(*retained),
        modules_(*modules) {}

  void On(const LinkUp& up);
  void On(const LinkDown& down);
  // A decision of the membership core: an event that Apply() takes.
  template <class Decision>
  void OnDecision(const Decision& decision) {
    catalog_.Check();
    Apply(decision);
    forwarder_.doubtful().Check();
  }
  // Once a second.
  void Beat();
  // A row from another shard, which also says whether it serves the partition.
  void OnMail(ShardAddress from, const RowChange& change);

 private:
  void Apply(const EvictionChanged& change);
  // Rows that are older than the known ones are ignored.
  void Apply(const RowsChanged& change);
  void Apply(const MembersChanged& change) {
    cluster_.SetMembers(change.members, change.some_away);
  }
  void Apply(const MembersExcused& excused) { cluster_.SetExcused(excused.members); }
  void Apply(const LeaseChanged& lease) {
    cluster_.SetLease(lease.counted, lease.until, lease.confirmed_until);
  }
  void CloseTransientSubscribers();
  void BorrowQuotas();
  void SetRow(session::PartitionId partition, const PartitionRow& row);
  bool Believes(ShardAddress from, const RowChange& change) const;

  routes::RouteReplica& routes_;
  publish::Forwarder& forwarder_;
  Copies& copies_;
  Handover& handover_;
  clients::Lifecycle& lifecycle_;
  catalog::CatalogKeeper& catalog_;
  retained::Retained& retained_;
  const Modules& modules_;
  std::vector<NodeNumber> homes_;  // by partition, see PlacedRow::home
};

}  // namespace skein::shard::partition

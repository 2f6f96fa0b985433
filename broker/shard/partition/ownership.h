// Owns the parts that load, copy and hand over partitions when the cluster decides so.
//
// Thread: confined to the shard.
#pragma once

#include "broker/shard/kernel/state.h"
#include "broker/shard/partition/cluster_events.h"
#include "broker/shard/partition/copies.h"
#include "broker/shard/partition/handover.h"
#include "broker/shard/partition/partition_loader.h"

namespace skein::shard::partition {

class Ownership {
 public:
  Ownership(const ShardState::Services& uses, const Modules* modules,
            catalog::CatalogKeeper* catalog, retained::Retained* retained,
            routes::RouteReplica* routes, publish::Fanout* fanout, publish::Forwarder* forwarder,
            clients::ClientEntries* entries, clients::SessionManager* manager,
            clients::Lifecycle* lifecycle, clients::ClientRegistry* registry,
            clients::Dismissals* dismissals, clients::Resumption* resumption)
      : loader_(uses, manager, lifecycle, entries, modules),
        copies_(uses),
        handover_(uses, fanout, lifecycle, manager, routes, registry, &copies_, &loader_,
                  resumption, dismissals, retained, modules),
        events_(uses, routes, forwarder, &copies_, &handover_, lifecycle, catalog, retained,
                modules) {}

  PartitionLoader& loader() { return loader_; }
  Copies& copies() { return copies_; }
  Handover& handover() { return handover_; }
  ClusterEvents& events() { return events_; }
  const PartitionLoader& loader() const { return loader_; }
  const Copies& copies() const { return copies_; }

 private:
  // In the order in which they use each other.
  PartitionLoader loader_;
  Copies copies_;
  Handover handover_;
  ClusterEvents events_;
};

}  // namespace skein::shard::partition

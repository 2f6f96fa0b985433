// Partitions that come to this node and leave it.
//
// Purpose: what a change of owner means for sessions. One that comes is loaded from the store,
// where its copy is, and then served. One that should be another node's is handed over when that
// has a copy: this node stops serving it, which it tells everybody, so that what is published to
// its durable sessions waits at the publishers' shards (HoldQueue); ends the connections of its
// clients, unless they can follow (Resumption); and asks the coordinator for the new owner when all
// that was written is complete. Until the row says otherwise the partition is ours: if that fails,
// it is served again. Thread: confined to the shard. Limits: kAtOnce partitions are on the way out,
// no faster than DrainPace allows.
#pragma once

#include <cstddef>
#include <vector>

#include "broker/clients/client_registry.h"
#include "broker/clients/lifecycle.h"
#include "broker/clients/resumption.h"
#include "broker/partition/copies.h"
#include "broker/partition/partition_loader.h"
#include "broker/publish/fanout.h"
#include "broker/shard/services.h"

namespace skein::shard::partition {

class Handover final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Journal, Postbox, ConnectionTable, SessionTable> {
 public:
  static constexpr size_t kAtOnce = 8;

  Handover(Uses uses, publish::Fanout* fanout, clients::Lifecycle* lifecycle,
           clients::SessionManager* manager, routes::RouteReplica* routes,
           clients::ClientRegistry* registry, Copies* copies, PartitionLoader* loader,
           clients::Resumption* resumption, const Modules* modules)
      : Uses(uses),
        fanout_(*fanout),
        lifecycle_(*lifecycle),
        manager_(*manager),
        routes_(*routes),
        registry_(*registry),
        copies_(*copies),
        loader_(*loader),
        resumption_(*resumption),
        modules_(*modules) {}

  void OnStart() override;
  bool IsStarting() const override { return !loader_.idle(); }
  // A new row of a partition of this shard. left: it has had another owner since it was ours.
  void OnRow(session::PartitionId partition, bool left);
  // It is on its way to that node.
  bool Gives(session::PartitionId partition, NodeNumber to) const {
    const Leaving* const leaving = leaving_.Find(partition);
    return leaving != nullptr && leaving->to == to;
  }
  bool OnTurn() override {
    if (!idle()) Run();
    return false;
  }
  // Clients may come from now on: what is loaded later serves them at once.
  void OnRecovered() override { begun_ = true; }
  bool idle() const {
    return leaving_.empty() && loader_.idle() && !copies_.any_whole() && copies_.heirs().empty();
  }

 private:
  struct Leaving {
    NodeNumber to = kNoNode;
    TimeMs began = 0;
    uint64_t jobs = 0;       // that have to be done before
    session::Lsn last = {};  // of the records that it has
    std::vector<SessionRef> connected =
        {};  // whose clients were sent away, and may still say DISCONNECT
  };

  void Run();
  void Begin(session::PartitionId partition, NodeNumber to);
  void Advance(session::PartitionId partition, Leaving* leaving);
  void ServeAgain(session::PartitionId partition);
  // It is another node's.
  void LetGo(session::PartitionId partition);
  // Null: it is offline, or gone.
  Connection* ConnectionOf(const SessionRef& ref);
  // Transient sessions stay where their clients are.
  std::vector<SessionRef> SessionsOf(session::PartitionId partition);
  void LoadWhole();
  void ServeLoaded();
  // Serves it from now on, or does not, and says so.
  void SetServing(session::PartitionId partition, bool serving);

  publish::Fanout& fanout_;
  clients::Lifecycle& lifecycle_;
  clients::SessionManager& manager_;
  routes::RouteReplica& routes_;
  clients::ClientRegistry& registry_;
  Copies& copies_;
  PartitionLoader& loader_;
  clients::Resumption& resumption_;
  const Modules& modules_;
  bool begun_ = false;
  PerPartition<Leaving> leaving_{partitions_};
};

}  // namespace skein::shard::partition

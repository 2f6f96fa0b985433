// Partitions that come to this node and leave it.
//
// Purpose: what a change of owner means for sessions. One that comes is loaded from the store,
// where its copy is, and then served. One that should be another node's is handed over when that
// has a copy: this node stops serving it, which it tells everybody, so that what is published to
// its durable sessions waits at the publishers' shards (HoldQueue); ends the connections of its
// clients, unless they can follow (Resumption); and asks the coordinator for the new owner when all
// that was written is complete. Until the row says otherwise the partition is ours: if that fails,
// it is served again. Thread: confined to the shard. Limits: kAtOnce partitions are on the way out,
// no faster than DrainPace allows. A WindDown comes first, and counts while it pauses all clients.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "broker/shard/clients/client_registry.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/resumption.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/partition/copies.h"
#include "broker/shard/partition/partition_loader.h"
#include "broker/shard/partition/wind_down.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/retained/retained.h"

namespace skein::shard::partition {

class Handover final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Journal, Postbox, ConnectionTable, SessionTable> {
 public:
  static constexpr size_t kAtOnce = 8;
  // No further partition leaves while so many sessions and subscriptions are on their way. Else it
  // would wait, unserved, until its heir has loaded the others.
  static constexpr size_t kMostMoving = 4'096;

  Handover(Uses uses, publish::Fanout* fanout, clients::Lifecycle* lifecycle,
           clients::SessionManager* manager, routes::RouteReplica* routes,
           clients::ClientRegistry* registry, Copies* copies, PartitionLoader* loader,
           clients::Resumption* resumption, clients::Dismissals* dismissals,
           retained::Retained* retained, const Modules* modules)
      : Uses(uses),
        fanout_(*fanout),
        lifecycle_(*lifecycle),
        manager_(*manager),
        routes_(*routes),
        registry_(*registry),
        copies_(*copies),
        loader_(*loader),
        resumption_(*resumption),
        dismissals_(*dismissals),
        retained_(*retained),
        modules_(*modules) {}

  void OnStart() override;
  bool IsStarting() const override { return IsLoadingAny(); }
  // A new row of a partition of this shard. left: it has had another owner since it was ours.
  void OnRow(session::PartitionId partition, bool left);
  // It is on its way to that node.
  bool Gives(session::PartitionId partition, NodeNumber to) const {
    const Leaving* const leaving = leaving_.Find(partition);
    return leaving != nullptr && leaving->to == to;
  }
  bool OnTurn() override {
    if (idle()) return false;
    Run();
    return announces_;
  }
  TimeMs NextWake() const override { return poll_at_; }
  // Clients may come from now on: what is loaded later serves them at once.
  void OnRecovered() override { begun_ = true; }
  bool idle() const { return !busy_ && !copies_.any_whole() && copies_.heirs().empty(); }

 private:
  struct Leaving {
    NodeNumber to = kNoNode;
    TimeMs began = 0;
    uint64_t jobs = 0;       // that have to be done before
    session::Lsn last = {};  // of the records that it has
    std::vector<SessionRef> connected =
        {};  // whose clients were sent away, and may still say DISCONNECT
  };

  struct Preparing {
    std::optional<WindDown> wind_down;
    size_t paced = 0;  // disconnects that DrainPace has counted in advance
  };

  void Run();
  bool HasRoom() const;
  bool IsDelayed(session::PartitionId partition);
  void Prepare(session::PartitionId partition);
  void Continue(session::PartitionId partition, Preparing* preparing);
  // Needs a quiet WindDown, which it ends.
  void Begin(session::PartitionId partition, NodeNumber to);
  void Advance(session::PartitionId partition, Leaving* leaving);
  void ServeAgain(session::PartitionId partition);
  // It is another node's.
  void LetGo(session::PartitionId partition);
  // Null: it is offline, or gone.
  Connection* ConnectionOf(const SessionRef& ref);
  // Transient sessions stay where their clients are.
  std::vector<SessionRef> SessionsOf(session::PartitionId partition);
  bool IsLoadingAny() const { return !loader_.idle() || !loaded_.empty(); }
  void Load(session::PartitionId partition);
  void LoadWhole();
  void ServeLoaded();
  // Tells all other shards whether this one serves it.
  void Announce(session::PartitionId partition);

  publish::Fanout& fanout_;
  clients::Lifecycle& lifecycle_;
  clients::SessionManager& manager_;
  routes::RouteReplica& routes_;
  clients::ClientRegistry& registry_;
  Copies& copies_;
  PartitionLoader& loader_;
  clients::Resumption& resumption_;
  clients::Dismissals& dismissals_;
  retained::Retained& retained_;
  const Modules& modules_;
  bool begun_ = false;
  bool busy_ = false;       // a partition is on its way in or out
  PartitionSet loaded_;     // they are served when the peers have been sent their routes
  bool announces_ = false;  // that needs another turn
  // Sessions and subscriptions of the partitions that leave, until their heirs serve them.
  std::map<session::PartitionId, size_t> sizes_;
  TimeMs poll_at_ = kNever;  // of preparing_ and loaded_
  PerPartition<Preparing> preparing_{partitions_};
  PerPartition<Leaving> leaving_{partitions_};
};

}  // namespace skein::shard::partition

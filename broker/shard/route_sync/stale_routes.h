// Removes the routes that a peer's shard no longer has, a slice at a time.
//
// Purpose: a route is stale if the shard's whole table did not have it, or if it leads to transient
// sessions of a peer that is gone. Until it is removed, it only causes a needless forward. Thread:
// confined to the partner of that shard. Limits: one slice of the node's routes a turn. While a
// table arrives, each of its routes takes about 12 bytes here.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::routes {

class StaleRoutes final : public Module, private Uses<Env, ClusterMap> {
 public:
  explicit StaleRoutes(Uses uses) : Uses(uses) {}

  // Returns true while the node may have stale routes of the shard.
  bool AnyOf(ShardAddress shard) const { return sweeps_.contains(shard); }

  void OnMail(ShardAddress from, const RouteReset& /*reset*/) { sweeps_[from] = {}; }
  void OnMail(ShardAddress from, const RouteChange& change) {
    if (!sweeps_.empty()) Remember(from, change);
  }
  void OnMail(ShardAddress from, const RouteReady& ready);
  void OnPeerDown(NodeNumber peer) override;
  bool OnTurn() override { return !sweeps_.empty() && SweepNext(); }

 private:
  struct Sweep {
    // Hashes of the filters that the shard has announced since its table began.
    absl::flat_hash_map<routing::Destination, absl::flat_hash_set<uint64_t>> announced;
    // The destinations with other routes than those. Empty: the table is still arriving.
    absl::flat_hash_map<routing::Destination, NodeRoutes::Version> suspects;
    routing::RouteTable::Cursor cursor;
  };

  void Remember(ShardAddress from, const RouteChange& change);
  // Begins with the shard's transient sessions, and with those of `partitions` that it owns.
  void BeginSweep(ShardAddress shard, const PartitionSet& partitions);
  // Returns false if all tables are still arriving.
  bool SweepNext();
  void SweepSlice(ShardAddress shard);

  std::map<ShardAddress, Sweep> sweeps_;
};

}  // namespace skein::shard::routes

// The stages of a shard's start, from loading its partitions to serving clients.
//
// Purpose: says when the shard may go from one stage to the next; Core does the work of each.
// Thread: confined to the shard; the shards of a node meet in NodeProgress.
#pragma once

#include <cstdint>

#include "broker/shard/kernel/services.h"
#include "broker/shard/route_sync/enlistment.h"

namespace skein::shard {

class Startup : private Uses<Env, ClusterMap, Quota> {
 public:
  // Poll interval while the shard waits for the next stage.
  static constexpr TimeMs kPollMs = 10;
  // The longest wait for partitions without an owner, since the coordinator may be offline.
  static constexpr TimeMs kSettleMs = 2'000;
  // The longest wait for a newer catalog; clients of the node's partitions wait as long.
  static constexpr TimeMs kCatalogMs = 5'000;

  enum class Stage : uint8_t {
    kLoading,     // reads its partitions
    kLoaded,      // waits for all shards to load: else peers would get incomplete routes
    kJoining,     // waits for admission and the peers' routes: else publishes miss subscribers
    kSettling,    // waits for the partitions' owners: else its first publishers would be refused
    kJoined,      // waits for all shards to join: else the peers' clients would wait for them
    kEnlisting,   // waits for the changes that have skipped this node, see routes::Enlistment
    kEnlisted,    // waits for all shards to have those: each applies a part of them for the node
    kRecovering,  // publishes the wills of the connections that died with the process
    kCatchingUp,  // waits for a newer catalog: else it would admit clients banned meanwhile
    kRecovered,   // waits for all shards to recover: a client of another shard may move here
    kServing,
  };

  Startup(Uses uses, routes::Enlistment* enlistment) : Uses(uses), enlistment_(*enlistment) {}

  Stage stage() const { return stage_; }
  bool admitted() const { return admitted_; }
  void Admit() { admitted_ = true; }

  // Enters the next stage, if the shard may. loaded: the work of kLoading is done.
  // catalog_behind: see CatalogKeeper::IsBehind().
  bool Advance(bool loaded, bool catalog_behind);

 private:
  Stage Next(bool loaded, bool catalog_behind) const;
  void Arrive(std::atomic<uint32_t>* shards) const;

  routes::Enlistment& enlistment_;
  Stage stage_ = Stage::kLoading;
  bool admitted_ = false;
  TimeMs deadline_ = kNever;  // of kJoining, kSettling and kCatchingUp
};

}  // namespace skein::shard

// Whether what this node knows of the peers' routes is what they say it is.
//
// Purpose: each shard of a cluster regularly sends its partners a digest of its routes and of those
// of its partitions. Mail is in order, so a receiver that has lost nothing has the same digest at
// that point. If not, or if a change does not follow the one before, it counts that and asks for
// all routes again; what it has stays in use until everything has been said (RouteReplica), so no
// publish misses a subscriber meanwhile. Thread: confined to the shard. Limits: a digest costs the
// same whatever the number of routes; one repair of a shard each kPauseMs.
#pragma once

#include <algorithm>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/route_sync/route_replica.h"
#include "broker/shard/route_sync/stale_routes.h"

namespace skein::shard::routes {

class RouteCheck final : public Module, private Uses<Env, ClusterMap, Postbox> {
 public:
  // Between two repairs of a shard's routes; also when nothing has come of the first.
  // The peer's SUBACKs wait for a repair that is put off, so this is well below their 10 s.
  static constexpr TimeMs kPauseMs = 4'000;
  // So long after the last change of an owner a digest goes out, for routes that a peer has kept.
  static constexpr TimeMs kSettleMs = 2'000;
  static constexpr TimeMs kLagMs = 1'000;  // how old ShardStats::route_lag may be

  RouteCheck(Uses uses, RouteReplica* replica, const StaleRoutes* stale)
      : Uses(uses), replica_(*replica), stale_(*stale), tell_at_(NextTelling()) {}

  // Sends digests, and asks again, when it is time for it.
  bool OnTurn() override {
    if (cluster_.has_others()) Tick();
    return false;
  }
  TimeMs NextWake() const override { return std::min({tell_at_, settled_at_, ask_at_}); }

  void OnMail(ShardAddress from, const RouteDigest& digest);
  // Called before RouteReplica applies the change.
  void OnMail(ShardAddress from, const RouteChange& change);
  void OnPeerUp(NodeNumber peer) override { OnPeerDown(peer); }
  void OnPeerDown(NodeNumber peer) override;

 private:
  void Tick();
  TimeMs NextTelling() const {
    const bool checks = cluster_.clustered() && env_.options.digest_interval_ms > 0;
    return checks ? env_.now + env_.options.digest_interval_ms : kNever;
  }
  void AskAgain();
  void NoteLag();
  // Of a shard and its partitions, as far as this one knows.
  RouteDigest DigestOf(ShardAddress shard, uint64_t sequence) const;
  bool ServesAll(ShardAddress shard) const;
  void Diverged(ShardAddress shard, std::string_view what);
  void Repair(ShardAddress shard);
  void Ask(ShardAddress shard);

  RouteReplica& replica_;
  const StaleRoutes& stale_;
  TimeMs tell_at_;
  uint64_t moves_ = 0;          // ClusterMap::moves(), as last seen
  TimeMs settled_at_ = kNever;  // kSettleMs after that
  TimeMs note_lag_at_ = 0;
  TimeMs ask_at_ = kNever;  // the first of repairs_
  // When a shard may be asked next; those that were asked lately.
  absl::flat_hash_map<ShardAddress, TimeMs> repairs_;
  // RouteDigest::rows at the last comparison of its durable routes.
  absl::flat_hash_map<ShardAddress, uint64_t> checked_rows_;
};

}  // namespace skein::shard::routes

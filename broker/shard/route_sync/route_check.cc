#include "broker/shard/route_sync/route_check.h"

#include <utility>

#include "broker/base/hash.h"

namespace skein::shard::routes {

using session::PartitionId;

RouteDigest RouteCheck::DigestOf(ShardAddress shard, uint64_t sequence) const {
  RouteDigest digest;
  digest.sequence = sequence;
  const NodeRoutes::View known = env_.Routes();
  digest.transient = known->DigestOf(ClusterMap::ToRoute(shard));
  for (PartitionId id = 0; id < cluster_.partitions(); ++id) {
    if (cluster_.OwnerShard(id) != shard) continue;
    const uint64_t epoch = cluster_.partition(id).row.epoch;
    const uint64_t routes = known->DigestOf(ClusterMap::ToRoute(id));
    digest.rows += XXH3_64bits_withSeed(&epoch, sizeof epoch, id);
    digest.durable += XXH3_64bits_withSeed(&routes, sizeof routes, id);
  }
  return digest;
}

void RouteCheck::Tick() {
  if (cluster_.moves() != moves_ && tell_at_ != kNever) {
    moves_ = cluster_.moves();
    settled_at_ = env_.now + kSettleMs;
  }
  if (env_.now >= std::min(tell_at_, settled_at_)) {
    settled_at_ = kNever;
    tell_at_ = NextTelling();
    replica_.SendWithdrawals();
    mail_.PostToPeers(DigestOf(cluster_.self(), cluster_.route_sequence()));
  }
  if (env_.now >= ask_at_) AskAgain();
  if (env_.now >= note_lag_at_) NoteLag();
}

void RouteCheck::AskAgain() {
  ask_at_ = kNever;
  for (const auto& [shard, at] : repairs_) {
    if (!cluster_.IsUp(shard) || !cluster_.other(shard).resyncing) continue;
    if (at <= env_.now) Ask(shard);
    ask_at_ = std::min(ask_at_, at);
  }
}

void RouteCheck::NoteLag() {
  note_lag_at_ = env_.now + kLagMs;
  uint64_t most = 0;
  for (const ShardAddress other : cluster_.partners())
    most = std::max(most, cluster_.route_sequence() - cluster_.other(other).routes_applied);
  env_.stats.route_lag.Set(static_cast<int64_t>(most));
}

void RouteCheck::OnMail(ShardAddress from, const RouteDigest& digest) {
  const ClusterMap::Other& other = cluster_.other(from);
  if (other.resyncing || stale_.AnyOf(from)) return;
  const RouteDigest known = DigestOf(from, other.routes_told);
  if (!other.routes_known || digest.sequence != known.sequence) {
    Diverged(from, "sequence");
  } else if (digest.transient != known.transient) {
    Diverged(from, "routes");
  } else if (digest.rows == known.rows && ServesAll(from)) {
    // With other rows one of us has yet to hear of a new owner, and speaks of other partitions.
    const auto [checked, first] = checked_rows_.try_emplace(from, digest.rows);
    const bool new_rows = std::exchange(checked->second, digest.rows) != digest.rows || first;
    if (digest.durable == known.durable) return;
    // A new owner withdraws only the routes that it knows of. This node may have others from the
    // owner before, whose last words it has missed.
    new_rows ? Repair(from) : Diverged(from, "durable routes");
  }
}

// A shard knows the routes of a partition only when it has loaded its sessions.
bool RouteCheck::ServesAll(ShardAddress shard) const {
  for (PartitionId id = 0; id < cluster_.partitions(); ++id) {
    if (cluster_.OwnerShard(id) == shard && !cluster_.IsSaidToBeServed(id)) return false;
  }
  return true;
}

void RouteCheck::OnMail(ShardAddress from, const RouteChange& change) {
  const ClusterMap::Other& other = cluster_.other(from);
  if (!other.routes_known || other.resyncing) return;
  if (change.sequence != other.routes_told + 1) Diverged(from, "sequence");
}

void RouteCheck::Diverged(ShardAddress shard, std::string_view what) {
  env_.stats.route_divergence.Add();
  env_.Log(LogLevel::kWarn, "routes.diverged",
           {{"node", shard.node()}, {"shard", shard.shard()}, {"what", what}});
  Repair(shard);
}

void RouteCheck::Repair(ShardAddress shard) {
  replica_.BeginResync(shard);
  if (repairs_[shard] <= env_.now) Ask(shard);
  ask_at_ = std::min(ask_at_, repairs_[shard]);
}

void RouteCheck::Ask(ShardAddress shard) {
  repairs_[shard] = env_.now + kPauseMs;
  mail_.To(shard).emplace_back(RouteAsk{});
}

void RouteCheck::OnPeerDown(NodeNumber peer) {
  const auto is_of_peer = [peer](const auto& entry) { return entry.first.node() == peer; };
  absl::erase_if(repairs_, is_of_peer);
  absl::erase_if(checked_rows_, is_of_peer);
}

}  // namespace skein::shard::routes

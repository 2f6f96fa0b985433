#include "broker/shard/route_sync/stale_routes.h"

#include <string>
#include <vector>

#include "absl/algorithm/container.h"

namespace skein::shard::routes {

using routing::Destination;

void StaleRoutes::Remember(ShardAddress from, const RouteChange& change) {
  const auto sweep = sweeps_.find(from);
  if (sweep == sweeps_.end()) return;
  auto& filters = sweep->second.announced[ClusterMap::DestinationOf(from, change)];
  if (change.weight > 0) {
    filters.insert(routing::HashOfName(change.filter));
  } else {
    filters.erase(routing::HashOfName(change.filter));
  }
}

void StaleRoutes::OnMail(ShardAddress from, const RouteReady& ready) {
  if (AnyOf(from)) BeginSweep(from, ready.partitions);
}

// Only the partner removes them: it also hears in order what comes when the peer is back.
void StaleRoutes::OnPeerDown(NodeNumber peer) {
  for (ShardId id = env_.options.id; id < cluster_.ShardsOf(peer); id += env_.options.count) {
    sweeps_.erase({peer, id});
    BeginSweep({peer, id}, {});
  }
}

void StaleRoutes::BeginSweep(ShardAddress shard, const PartitionSet& partitions) {
  Sweep& sweep = sweeps_[shard];
  const auto check = [&](Destination to) {
    if (cluster_.ShardOf(to) == shard && env_.Routes()->CountOf(to) != sweep.announced[to].size())
      sweep.suspects[to] = cluster_.VersionOf(to);
  };
  check(ClusterMap::ToRoute(shard));
  partitions.ForEach([&](session::PartitionId id) { check(ClusterMap::ToRoute(id)); });
  SweepSlice(shard);
}

bool StaleRoutes::SweepNext() {
  const auto next =
      absl::c_find_if(sweeps_, [](const auto& each) { return !each.second.suspects.empty(); });
  if (next == sweeps_.end()) return false;
  SweepSlice(next->first);
  return true;
}

void StaleRoutes::SweepSlice(ShardAddress shard) {
  Sweep& sweep = sweeps_.at(shard);
  // The next owner of a partition may announce routes before its row is known here.
  absl::erase_if(sweep.suspects, [this](const auto& suspect) {
    const auto [to, version] = suspect;
    return ClusterMap::IsPartition(to) && (cluster_.VersionOf(to) != version ||
                                           !cluster_.IsSaidToBeServed(ClusterMap::PartitionOf(to)));
  });
  std::vector<NodeRoutes::Route> stale;
  const auto is_suspect = [&sweep](Destination to) { return sweep.suspects.contains(to); };
  const auto collect = [&](std::string_view name, Destination to, uint32_t /*weight*/) {
    if (!sweep.announced[to].contains(routing::HashOfName(name)))
      stale.push_back({std::string(name), to, sweep.suspects.at(to)});
  };
  const bool ended =
      sweep.suspects.empty() ||
      env_.Routes()->Walk(&sweep.cursor, env_.options.table_slice, is_suspect, collect);
  env_.ports.routes->Withdraw(stale, env_.now);
  if (ended) sweeps_.erase(shard);
}

}  // namespace skein::shard::routes

#include "broker/shard/publish/job_search.h"

#include <algorithm>

#include "broker/base/hash.h"
#include "broker/routing/fullness.h"
#include "broker/routing/group_weight.h"

namespace skein::shard::publish {

using session::PartitionId;

bool JobSearch::Visit(uint64_t job, GroupTrail* trail) {
  if (window_.AnybodyHas(job)) return true;
  if (job != 0 && sought_.try_emplace(job).second) order_.push_back(job);
  if (order_.size() > kMostJobs) {
    sought_.erase(order_.front());
    order_.pop_front();
  }
  for (PartitionId id = 0; id < env_.options.partitions; ++id) {
    if (cluster_.IsServedHere(id)) trail->searched.Add(id);
  }
  return false;
}

// Later jobs overtake one that travels, so an ordered group with one destination asks only there.
bool JobSearch::AsksAllPartitions(const routing::RouteTable::SharedRoute& route) const {
  const ShareStrategy strategy = env_.shares.OfFilter(route.text);
  return route.shares.size() > 1 || !IsHash(strategy);
}

std::optional<PartitionId> JobSearch::FindAwaited(std::string_view group,
                                                  const PartitionSet& searched) const {
  if (!cluster_.unserved()) return std::nullopt;
  const NodeRoutes::View routes = env_.Routes();
  const routing::RouteTable::SharedRoute* const route = routes->FindShared(group);
  const bool anywhere = route != nullptr && AsksAllPartitions(*route) &&
                        routing::GroupTraits::Of(route->shares).stored;
  for (PartitionId id = 0; id < cluster_.partitions(); ++id) {
    if (cluster_.IsServed(id) || searched.Has(id)) continue;
    // As on a node that has just started.
    if (cluster_.routes_missing().Has(id) && !cluster_.keeps_unrouted()) return id;
    if (route != nullptr && std::ranges::count(route->shares, ClusterMap::ToRoute(id),
                                               &routing::RouteTable::Share::destination) > 0)
      return id;
    const auto doubt = doubt_until_.find(cluster_.OwnerOf(id));
    const bool just_lost = doubt != doubt_until_.end() && env_.now < doubt->second;
    if (anywhere && (just_lost || cluster_.IsOwnerUp(id))) return id;
  }
  return std::nullopt;
}

std::optional<ShardAddress> JobSearch::NextOf(std::string_view group,
                                              const GroupTrail& trail) const {
  const NodeRoutes::View routes = env_.Routes();
  const routing::RouteTable::SharedRoute* const route = routes->FindShared(group);
  if (route == nullptr) return std::nullopt;
  ShardAddress arbiter;
  for (const routing::RouteTable::Share& share : route->shares) {
    const ShardAddress to = cluster_.ShardOf(share.destination);
    if (!Answers(share.destination) || !cluster_.IsUp(to)) continue;
    if (std::ranges::count(trail.tried, to) == 0) return to;
    if (!arbiter || to < arbiter) arbiter = to;
  }
  if (AsksAllPartitions(*route)) {
    for (PartitionId id = 0; id < env_.options.partitions; ++id) {
      if (!trail.searched.Has(id) && cluster_.IsServed(id)) return cluster_.OwnerShard(id);
    }
    // Unlike the first member's shard, this one stays when members come and go.
    const auto home = static_cast<PartitionId>(StableHash(group) % env_.options.partitions);
    if (cluster_.IsServed(home)) arbiter = cluster_.OwnerShard(home);
  }
  // Shards whose routes differ must not send the job to and fro.
  const bool ends = arbiter == cluster_.self() || std::ranges::count(trail.tried, arbiter) > 1;
  return ends ? ShardAddress() : arbiter;
}

routing::Destination JobSearch::Choose(uint64_t job, const routing::RouteTable::SharedRoute& route,
                                       const GroupTrail& trail, routing::Destination picked) {
  const auto found = sought_.find(job);
  if (found == sought_.end()) return picked;
  Sought& sought = found->second;
  const auto refuses = [&sought](const routing::RouteTable::Share& share) {
    return share.destination == sought.chosen &&
           routing::Refuses(routing::FullnessOf(share.weight));
  };
  if (!LeadsOn(sought, trail) || std::ranges::any_of(route.shares, refuses)) sought.chosen = picked;
  return *sought.chosen;
}

bool JobSearch::LeadsOn(const Sought& sought, const GroupTrail& trail) const {
  const ShardAddress shard = sought.chosen ? cluster_.ShardOf(*sought.chosen) : ShardAddress();
  return shard && cluster_.IsUp(shard) && std::ranges::count(trail.tried, shard) == 0;
}

[[gnu::noinline]] bool JobSearch::MeetsOtherCopy(ForwardedPublish* mail) {
  bool met = false;
  bool searches = false;
  const bool concluded = mail->trail != nullptr && mail->trail->concluded;
  std::erase_if(mail->groups, [&](const std::string& group) {
    const auto found = sought_.find(GroupDedupId(mail->dedup.id, group));
    if (found == sought_.end()) return false;
    auto& [job, sought] = *found;
    met = true;
    const bool in_doubt = !concluded || (LeadsOn(sought, *mail->trail) &&
                                         cluster_.ShardOf(*sought.chosen) != cluster_.self());
    if (in_doubt && sought.rechecks > 0) {
      --sought.rechecks;
      searches = true;
    }
    return window_.AnybodyHas(job);
  });
  if (searches) {
    mail->dedup.repeated = true;
    mail->trail = nullptr;
  }
  return met;
}

}  // namespace skein::shard::publish

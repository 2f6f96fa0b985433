#include "broker/publish/job_search.h"

#include <algorithm>

#include "broker/routing/fullness.h"

namespace skein::shard::publish {

std::optional<ShardAddress> JobSearch::NextOf(std::string_view group,
                                              std::span<const ShardAddress> tried) const {
  const NodeRoutes::View routes = env_.Routes();
  const routing::RouteTable::SharedRoute* const route = routes->FindShared(group);
  if (route == nullptr) return std::nullopt;
  ShardAddress first;
  for (const routing::RouteTable::Share& share : route->shares) {
    const ShardAddress to = cluster_.ShardOf(share.destination);
    if (!Answers(share.destination) || !cluster_.IsUp(to)) continue;
    if (std::ranges::count(tried, to) == 0) return to;
    if (!first || to < first) first = to;
  }
  // Shards whose routes differ must not send the job to and fro.
  const bool ends = first == cluster_.self() || std::ranges::count(tried, first) > 1;
  return ends ? ShardAddress() : first;
}

void JobSearch::NoteSought(uint64_t job) {
  if (job == 0 || !chosen_.try_emplace(job).second) return;
  order_.push_back(job);
  if (order_.size() <= kMostJobs) return;
  chosen_.erase(order_.front());
  order_.pop_front();
}

routing::Destination JobSearch::Choose(uint64_t job, const routing::RouteTable::SharedRoute& route,
                                       routing::Destination picked) {
  const auto found = chosen_.find(job);
  if (found == chosen_.end()) return picked;
  for (const routing::RouteTable::Share& share : route.shares) {
    const routing::Destination to = share.destination;
    if (to == found->second && cluster_.IsUp(cluster_.ShardOf(to)) &&
        !routing::Refuses(routing::FullnessOf(share.weight)))
      return to;
  }
  found->second = picked;
  return picked;
}

}  // namespace skein::shard::publish

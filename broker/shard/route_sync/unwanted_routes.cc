#include "broker/shard/route_sync/unwanted_routes.h"

#include <string>

namespace skein::shard::routes {

using routing::Destination;

void UnwantedRoutes::Search(const PartitionSet& partitions) {
  partitions.ForEach([this](session::PartitionId id) { wanted_[ClusterMap::ToRoute(id)].clear(); });
  next_session_ = 0;
  cursor_ = {};
}

void UnwantedRoutes::OnSubscribed(std::string_view filter, Destination to) {
  const auto found = wanted_.find(to);
  if (found != wanted_.end()) found->second.insert(routing::HashOfName(filter));
}

bool UnwantedRoutes::NoteSessions() {
  for (size_t work = 0; next_session_ < sessions_.slots(); ++next_session_, ++work) {
    if (work >= env_.options.table_slice) return false;
    const session::Session* const session = sessions_.At(next_session_);
    if (session == nullptr) continue;
    const Destination to = cluster_.RouteTo(session->key);
    if (!wanted_.contains(to)) continue;
    for (const auto& [filter, handle] : session->subscriptions)
      OnSubscribed(subscriptions_.text(filter), to);
    work += session->subscriptions.size();
  }
  return true;
}

bool UnwantedRoutes::IsWanted(std::string_view name, Destination to) const {
  if (!name.starts_with("$share/")) return wanted_.at(to).contains(routing::HashOfName(name));
  return subscriptions_.Find(name) != routing::kNoFilter && owners_.WeightOf(name, to, nullptr) > 0;
}

std::vector<NodeRoutes::Route> UnwantedRoutes::NextSlice() {
  std::vector<NodeRoutes::Route> unwanted;
  const auto is_searched = [this](Destination to) { return wanted_.contains(to); };
  const auto collect = [&](std::string_view name, Destination to, uint32_t /*weight*/) {
    if (!IsWanted(name, to)) unwanted.push_back({std::string(name), to});
  };
  if (NoteSessions() &&
      env_.Routes()->Walk(&cursor_, env_.options.table_slice, is_searched, collect))
    wanted_.clear();
  return unwanted;
}

}  // namespace skein::shard::routes

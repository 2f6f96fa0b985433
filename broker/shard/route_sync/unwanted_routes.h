// Finds the routes to a shard's new partitions that none of their sessions has.
//
// Purpose: the previous owner may have announced a subscription that it never stored. Most routes
// have no text, so a search first notes the hashes of the sessions' filters, and then walks the
// node's routes. Owner and thread: RouteReplica. Limits: a slice of the sessions and one of the
// routes in each turn. During a search, each route of its partitions takes about 12 bytes here.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::routes {

class UnwantedRoutes : private Uses<Env, ClusterMap, SessionTable, SubscriptionTable> {
 public:
  UnwantedRoutes(Uses uses, const groups::BacklogOwners* owners) : Uses(uses), owners_(*owners) {}

  // A search that is under way begins again, with these partitions added.
  void Search(const PartitionSet& partitions);
  void Cancel(session::PartitionId partition) { wanted_.erase(ClusterMap::ToRoute(partition)); }
  bool searching() const { return !wanted_.empty(); }
  void OnSubscribed(std::string_view filter, routing::Destination to);

  // Returns what the next slice of the search has found.
  std::vector<NodeRoutes::Route> NextSlice();

 private:
  // Returns true if all sessions are noted.
  bool NoteSessions();
  bool IsWanted(std::string_view name, routing::Destination to) const;

  const groups::BacklogOwners& owners_;
  // For each partition of the search, routing::HashOfName() of its sessions' filters.
  absl::flat_hash_map<routing::Destination, absl::flat_hash_set<uint64_t>> wanted_;
  SessionSlot next_session_ = 0;
  routing::RouteTable::Cursor cursor_;
};

}  // namespace skein::shard::routes

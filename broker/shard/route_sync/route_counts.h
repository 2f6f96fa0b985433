// How many of a shard's subscriptions stand behind each route of a plain filter.
//
// Purpose: says when a route begins and ends. Most filters of a fleet have one subscriber, whose
// session names the destination, so only filters with several have entries. Thread: confined to the
// shard. Limits: an entry a subscription at most.
#pragma once

#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::routes {

class RouteCounts : private Uses<ClusterMap, SessionTable, SubscriptionTable> {
 public:
  explicit RouteCounts(Uses uses) : Uses(uses) {}

  // The subscription must be in the table. They return true if it is its route's first, or last.
  bool OnSubscribed(const session::Session& session, routing::FilterId filter);
  bool OnUnsubscribing(const session::Session& session, routing::FilterId filter);

  // `filter` may have lost its last subscriber.
  bool IsWanted(routing::FilterId filter, routing::Destination to) const;

 private:
  using Key = std::pair<routing::FilterId, routing::Destination>;

  Key KeyOf(const session::Session& session, routing::FilterId filter) const;
  // Returns the key of the other subscriber of a filter that has exactly two.
  Key KeyOfOther(const session::Session& session, routing::FilterId filter) const;

  absl::flat_hash_map<Key, uint32_t> counts_;
};

}  // namespace skein::shard::routes

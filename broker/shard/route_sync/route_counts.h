// How many of a shard's subscriptions stand behind each route of a plain filter.
//
// Purpose: says when a route begins and ends, and whether it leads only to connectors. Most filters
// of a fleet have one subscriber, whose session names the destination, so only filters with several
// have entries. Thread: confined to the shard. Limits: an entry a subscription at most.
#pragma once

#include <cstdint>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::routes {

class RouteCounts : private Uses<ClusterMap, SessionTable, SubscriptionTable> {
 public:
  explicit RouteCounts(Uses uses) : Uses(uses) {}

  using Key = std::pair<routing::FilterId, routing::Destination>;
  enum class Change : uint8_t {
    kNone,
    kRoute,   // the subscription is its route's first, or last
    kWeight,  // it is the first or last client's beside a connector
  };

  // The subscription must be in the table.
  Change OnSubscribed(const session::Session& session, routing::FilterId filter);
  Change OnUnsubscribing(const session::Session& session, routing::FilterId filter);

  bool HasOnlyConnectors(const Key& route) const {
    const auto found = with_connectors_.find(route);
    return found != with_connectors_.end() && found->second.clients == 0;
  }

  // `filter` may have lost its last subscriber.
  bool IsWanted(routing::FilterId filter, routing::Destination to) const;

 private:
  struct Mix {
    uint32_t connectors = 0;
    uint32_t clients = 0;
  };

  // They return true for the route's first subscription, or its last.
  bool Add(const session::Session& session, routing::FilterId filter);
  bool Remove(const session::Session& session, routing::FilterId filter);
  Key KeyOf(const session::Session& session, routing::FilterId filter) const;
  // Returns the key of the other subscriber of a filter that has exactly two.
  Key KeyOfOther(const session::Session& session, routing::FilterId filter) const;

  absl::flat_hash_map<Key, uint32_t> counts_;
  absl::flat_hash_map<Key, Mix> with_connectors_;
};

}  // namespace skein::shard::routes

#include "broker/shard/route_sync/route_counts.h"

#include <algorithm>

#include "broker/base/check.h"

namespace skein::shard::routes {

using routing::FilterId;
using session::Session;

RouteCounts::Key RouteCounts::KeyOf(const Session& session, FilterId filter) const {
  return {filter, cluster_.RouteTo(session.key)};
}

RouteCounts::Key RouteCounts::KeyOfOther(const Session& session, FilterId filter) const {
  const auto& members = subscriptions_.members(filter);
  return KeyOf(sessions_[members[members[0].session == session.slot() ? 1 : 0].session], filter);
}

// Without a cluster all sessions of a shard have one destination.
bool RouteCounts::Add(const Session& session, FilterId filter) {
  const size_t subscribers = subscriptions_.subscribers(filter);
  if (subscribers == 1 || !cluster_.clustered()) return subscribers == 1;
  if (subscribers == 2) counts_[KeyOfOther(session, filter)] = 1;
  return ++counts_[KeyOf(session, filter)] == 1;
}

bool RouteCounts::Remove(const Session& session, FilterId filter) {
  const size_t subscribers = subscriptions_.subscribers(filter);
  if (subscribers == 1 || !cluster_.clustered()) return subscribers == 1;
  const auto count = counts_.find(KeyOf(session, filter));
  SKEIN_CHECK(count != counts_.end());
  const bool last = --count->second == 0;
  if (last) counts_.erase(count);
  if (subscribers == 2) counts_.erase(KeyOfOther(session, filter));
  return last;
}

RouteCounts::Change RouteCounts::OnSubscribed(const Session& session, FilterId filter) {
  const Change change = Add(session, filter) ? Change::kRoute : Change::kNone;
  const Key route = KeyOf(session, filter);
  if (const auto found = with_connectors_.find(route); found != with_connectors_.end()) {
    if (session.of_connector()) ++found->second.connectors;
    return !session.of_connector() && ++found->second.clients == 1 ? Change::kWeight : change;
  }
  if (!session.of_connector()) return change;
  const auto behind_route = std::ranges::count_if(
      subscriptions_.members(filter),
      [&](const auto& each) { return KeyOf(sessions_[each.session], filter) == route; });
  with_connectors_[route] = {.connectors = 1, .clients = static_cast<uint32_t>(behind_route - 1)};
  return change;
}

RouteCounts::Change RouteCounts::OnUnsubscribing(const Session& session, FilterId filter) {
  const Change change = Remove(session, filter) ? Change::kRoute : Change::kNone;
  const auto found = with_connectors_.find(KeyOf(session, filter));
  if (found == with_connectors_.end()) return change;
  if (!session.of_connector()) return --found->second.clients == 0 ? Change::kWeight : change;
  if (--found->second.connectors == 0) with_connectors_.erase(found);
  return change;
}

bool RouteCounts::IsWanted(FilterId filter, routing::Destination to) const {
  if (!subscriptions_.IsPlain(filter)) return false;
  const auto& members = subscriptions_.members(filter);
  if (members.size() > 1 && cluster_.clustered()) return counts_.contains(Key(filter, to));
  return KeyOf(sessions_[members[0].session], filter).second == to;
}

}  // namespace skein::shard::routes

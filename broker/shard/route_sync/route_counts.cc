#include "broker/shard/route_sync/route_counts.h"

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
bool RouteCounts::OnSubscribed(const Session& session, FilterId filter) {
  const size_t subscribers = subscriptions_.subscribers(filter);
  if (subscribers == 1 || !cluster_.clustered()) return subscribers == 1;
  if (subscribers == 2) counts_[KeyOfOther(session, filter)] = 1;
  return ++counts_[KeyOf(session, filter)] == 1;
}

bool RouteCounts::OnUnsubscribing(const Session& session, FilterId filter) {
  const size_t subscribers = subscriptions_.subscribers(filter);
  if (subscribers == 1 || !cluster_.clustered()) return subscribers == 1;
  const auto count = counts_.find(KeyOf(session, filter));
  SKEIN_CHECK(count != counts_.end());
  const bool last = --count->second == 0;
  if (last) counts_.erase(count);
  if (subscribers == 2) counts_.erase(KeyOfOther(session, filter));
  return last;
}

bool RouteCounts::IsWanted(FilterId filter, routing::Destination to) const {
  if (!subscriptions_.IsPlain(filter)) return false;
  const auto& members = subscriptions_.members(filter);
  if (members.size() > 1 && cluster_.clustered()) return counts_.contains(Key(filter, to));
  return KeyOf(sessions_[members[0].session], filter).second == to;
}

}  // namespace skein::shard::routes

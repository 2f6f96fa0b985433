// Which messages a PendingQuery means: the rules that queued and scheduled messages share. Thread:
// confined to the shard.
#pragma once

#include <string>
#include <string_view>

#include "broker/routing/topic.h"
#include "broker/shard/inspect/pending_query.h"
#include "broker/shard/kernel/env.h"

namespace skein::shard::inspect {

inline bool MatchesFilter(std::string_view topic, const PendingQuery& query) {
  return query.filter.empty() || routing::TopicMatchesFilter(topic, query.filter);
}

// A message that is not due has no receiver yet, so only a tenant's prefix can select it.
inline bool IsDelayedForPrefix(const Env& env, std::string_view topic, const PendingQuery& query) {
  return query.id_prefix.empty() || query.id_prefix == env.tenants.HolderOfTopic(topic);
}

// Tenants choose their ids independently, so an id means the tenant that the query names.
inline bool IsInTenantOfQuery(const Env& env, std::string_view topic, const PendingQuery& query) {
  const std::string holder = env.tenants.HolderOfTopic(topic);
  return query.id_prefix.starts_with(holder) || env.tenants.HolderOfTopic(query.filter) == holder;
}

}  // namespace skein::shard::inspect

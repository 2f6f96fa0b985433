// What operators are told about the filters of a queue's workers.
//
// Purpose: workers should subscribe to "$share/NAME/FROM". These texts say so to a worker that uses
// the alias "$queue/", or has another FROM. `prefix` is the topic prefix of the client's tenant, or
// empty. Thread: confined to the shard. Limits: linear in the declared queues.
#pragma once

#include <string>
#include <string_view>

#include "broker/shard/kernel/services.h"

namespace skein::shard::groups {

// Returns the filter with which a client joins the group.
std::string FilterToJoin(std::string_view prefix, std::string_view group);

// Returns the same for the clients of the tenant that owns a queue's group; empty: no tenant owns
// it.
std::string FilterInTenant(const Env& env, std::string_view group);

std::string AdviceOnAlias(std::string_view prefix, std::string_view group);

// Returns advice if the group has the name of a declared queue, but another filter; else nothing.
std::string AdviceOnFrom(const Env& env, std::string_view prefix, std::string_view group);
// The same for a member. A worker of the queue may use the name for other groups, too.
std::string AdviceOnFrom(const Env& env, const SubscriptionTable& subscriptions,
                         const session::Session& member, std::string_view group);

// Returns advice if the group comes from "$queue/NAME" or "$queue/NAME/FROM", and no declared queue
// fits; else nothing. EMQX 5's "$queue/FILTER" is told from these by its levels and wildcards.
std::string AdviceOnName(const Env& env, std::string_view prefix, std::string_view group);

// Returns advice if the group is that of a paused queue; else nothing.
std::string AdviceOnPause(const Env& env, std::string_view group);

}  // namespace skein::shard::groups

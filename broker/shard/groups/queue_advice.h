// What workers and operators are told about the filters of a queue's workers.
//
// Purpose: workers should subscribe to "$share/NAME/FROM". These texts say so to a worker that uses
// the alias "$queue/", or has another FROM. `prefix` is the topic prefix of the client's tenant, or
// empty. Thread: confined to the shard. Limits: linear in the declared queues.
#pragma once

#include <optional>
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

// A shared subscription that is meant for a declared queue, but is not its group.
struct MissedQueue {
  // Returns the cause, and the filter to use.
  std::string Advice(std::string_view prefix) const;

  std::string cause;
  const DeclaredQueue* meant = nullptr;  // null: it is not known which
  bool by_name = false;                  // the name is unknown; else the filter is another
};

// A group misses a queue if it has the queue's name and another filter. alias: it was written as
// "$queue/...", so it also misses with an unknown name. EMQX 5's "$queue/FILTER" is told from that
// by its levels and wildcards. Returns nothing while the catalog may have other queues.
std::optional<MissedQueue> FindMissedQueue(const Env& env, std::string_view prefix,
                                           std::string_view group, bool alias);

// Returns advice if the group is that of a paused queue; else nothing.
std::string AdviceOnPause(const Env& env, std::string_view group);

}  // namespace skein::shard::groups

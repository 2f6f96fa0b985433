// What "$queue/..." stands for, as a client id and as a topic filter.
//
// Thread: pure. Limits: linear in the declared queues, for texts with that prefix only.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/session/queue_ids.h"
#include "broker/session/queue_policy.h"
#include "broker/shard/topology/options.h"

namespace skein::shard::groups {

inline std::string ClientIdOf(const DeclaredQueue& queue) {
  return std::string(session::kQueueIdPrefix) + queue.name;
}

// Returns null if the client id is not that of a declared queue.
inline const DeclaredQueue* FindDeclared(const CommonOptions& options, std::string_view client_id) {
  if (!session::IsQueueId(client_id)) return nullptr;
  return FindQueue(options.queues, session::QueueNameOf(client_id));
}

// Returns the declared queue whose group is `filter`, or null.
inline const DeclaredQueue* FindByGroup(const CommonOptions& options, std::string_view filter) {
  for (const DeclaredQueue& queue : options.queues) {
    if (queue.HasGroup(filter)) return &queue;
  }
  return nullptr;
}

// Returns true if `filter` is the group of a declared queue that never drops a job.
inline bool IsRefusingQueue(const CommonOptions& options, std::string_view filter) {
  const DeclaredQueue* const queue = FindByGroup(options, filter);
  return queue != nullptr && session::QueueRefuses(*queue, options.limits);
}

// Returns the shared subscription that a client means by `filter`, or nothing if the filter stands
// for itself. "$queue/NAME" and EMQX 6's "$queue/NAME/FROM" join a declared queue. Any other
// "$queue/FILTER" joins the group "$queue", as in EMQX 5.
inline std::optional<std::string> GroupMeantBy(const CommonOptions& options,
                                               std::string_view filter) {
  if (!filter.starts_with(session::kQueueIdPrefix)) return std::nullopt;
  const size_t slash = filter.find('/', session::kQueueIdPrefix.size());
  const DeclaredQueue* const queue = FindDeclared(options, filter.substr(0, slash));
  if (queue != nullptr && (slash == filter.npos || filter.substr(slash + 1) == queue->from))
    return queue->Group();
  if (!options.queue_prefix) return std::nullopt;
  return std::string("$share/").append(filter);
}

}  // namespace skein::shard::groups

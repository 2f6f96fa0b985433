// The client ids of declared queues.
//
// Purpose: a declared queue is a durable session that never connects, and a member of its workers'
// shared group (docs/adr/0024). Thread: pure.
#pragma once

#include <string>
#include <string_view>

#include "broker/base/types.h"

namespace skein::session {

inline constexpr std::string_view kQueueIdPrefix = "$queue/";

inline bool IsQueueId(std::string_view client_id) {
  return client_id.starts_with(kQueueIdPrefix);
}

// A queue's dead letters are in a second session, which has no subscription.
inline constexpr std::string_view kDeadLettersSuffix = "/dead";

inline bool IsDeadLettersId(std::string_view client_id) {
  return IsQueueId(client_id) &&
         client_id.substr(kQueueIdPrefix.size()).ends_with(kDeadLettersSuffix);
}

inline std::string DeadLettersIdOf(std::string_view queue_id) {
  return std::string(queue_id).append(kDeadLettersSuffix);
}

// Returns the queue of a session with dead letters, and any other id unchanged.
inline std::string_view QueueIdOf(std::string_view client_id) {
  if (IsDeadLettersId(client_id)) client_id.remove_suffix(kDeadLettersSuffix.size());
  return client_id;
}

// Needs IsQueueId().
inline std::string_view QueueNameOf(std::string_view client_id) {
  return QueueIdOf(client_id).substr(kQueueIdPrefix.size());
}

}  // namespace skein::session

// The client ids of declared queues.
//
// Purpose: a declared queue is a durable session that never connects, and a member of its workers'
// shared group (docs/adr/0045). Thread: pure.
#pragma once

#include <string_view>

#include "broker/base/types.h"

namespace skein::session {

inline constexpr std::string_view kQueueIdPrefix = "$queue/";

// A queue ends when its owner has run for so long without declaring it.
inline constexpr TimeMs kUndeclaredQueueExpiryMs = 24 * 3'600'000;

inline bool IsQueueId(std::string_view client_id) {
  return client_id.starts_with(kQueueIdPrefix);
}

// Needs IsQueueId().
inline std::string_view QueueNameOf(std::string_view client_id) {
  return client_id.substr(kQueueIdPrefix.size());
}

}  // namespace skein::session

// The client ids of declared queues.
//
// Purpose: a declared queue is a durable session that never connects, and a member of its workers'
// shared group (docs/adr/0045). Thread: pure.
#pragma once

#include <string_view>

namespace skein::session {

inline constexpr std::string_view kQueueIdPrefix = "$queue/";

inline bool IsQueueId(std::string_view client_id) {
  return client_id.starts_with(kQueueIdPrefix);
}

}  // namespace skein::session

// When and where an offline client was last seen, as the admin API says it. Thread: pure.
#pragma once

#include <string>

#include "broker/admin/answers.h"
#include "broker/admin/node.h"
#include "broker/session/last_seen.h"

namespace skein::admin {

Json LastSeenJson(const session::LastSeen& seen, const std::string& user_name,
                  const ClusterStatus& cluster);

// Turns a result of LastSeenJson() into part of a sentence: "last seen at ... from ...". `seen` may
// come from another node.
std::string LastSeenText(const Json& seen);

}  // namespace skein::admin

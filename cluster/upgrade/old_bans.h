// Converts the bans of release 43dda70.
//
// Purpose: that release did not note that a node had made a ban, and let clients write bans too.
// Each is imported and logged, unless it would ban everybody, alone or with others. Thread: any.
#pragma once

#include <vector>

#include "broker/base/log.h"
#include "broker/mqtt/message.h"

namespace skein::cluster {

// Returns the retained messages that replace or remove these bans.
std::vector<mqtt::MessagePtr> ConvertOldBans(const std::vector<mqtt::MessagePtr>& bans,
                                             Logger* log);

}  // namespace skein::cluster

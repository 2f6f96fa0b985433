// Settings in which nodes differ.
//
// Purpose: nodes send each other config::Digests. An operator's answer has only the differences.
// Thread: pure.
#pragma once

#include <map>
#include <string>

#include "broker/admin/operations/cluster.h"
#include "broker/server/config/agreement.h"

namespace skein::admin {

ops::DifferingSettings FindDifferingSettings(const std::map<std::string, config::Digests>& by_node);

}  // namespace skein::admin

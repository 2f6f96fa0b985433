// The last connection of an offline client, for operators. Thread: pure.
#pragma once

#include <string>

#include "broker/admin/cluster/node.h"
#include "broker/admin/operations/clients.h"

namespace skein::admin {

ops::LastSeen LastSeenOf(const session::LastSeen& seen, const std::string& user_name,
                         const ops::Cluster& cluster);

// Returns part of a sentence: "last seen at ... from ...".
std::string DescribeLastSeen(const ops::LastSeen& seen);

}  // namespace skein::admin

// The admin API's answers as JSON; docs/admin-api.md describes them.
//
// Purpose: one place for the names of fields. Bytes that are no UTF-8 are replaced. Thread: pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/admin/answers.h"
#include "broker/admin/cluster/node.h"
#include "broker/session/last_seen.h"

namespace skein::admin {

// Null for a number that nobody has; nothing for a name that nobody has.
Json NodeJson(shard::NodeNumber number, const ClusterStatus& cluster);
std::optional<shard::NodeNumber> NumberOfNode(const std::string& name,
                                              const ClusterStatus& cluster);

// {"nodes": [one row]}
Json OverviewJson(const NodeOverview& overview, const ClusterStatus& cluster, bool history);
Json HistoryJson(const std::string& node, const std::vector<NodeFigures>& minutes);

std::string RenderReadiness(const Readiness& readiness);
std::string RenderCluster(const ClusterStatus& status, bool ready,
                          const std::vector<std::string>& unsettled);
// cluster: for the nodes' names.
std::string RenderTable(const std::vector<PlacedPartition>& table, const ClusterStatus& cluster);
std::string RenderRoutes(const inspect::RouteList& routes, const ClusterStatus& cluster);

Json LastSeenJson(const session::LastSeen& seen, const std::string& user_name,
                  const ClusterStatus& cluster);

// Turns a result of LastSeenJson() into part of a sentence: "last seen at ... from ...". `seen` may
// come from another node.
std::string LastSeenText(const Json& seen);

}  // namespace skein::admin

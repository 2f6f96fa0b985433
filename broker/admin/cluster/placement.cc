// The lists of partitions and routes: where sessions are, and where messages go.
//
// Purpose: a node lists the routes whose text it has. If it has keyed routes too, every node adds
// the routes of its own sessions. Thread: any of the API's. Limits: `limit` rows from each node.
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/admin/cluster/handlers.h"
#include "broker/admin/cluster/node.h"

namespace skein::admin {
namespace {

Result<ops::Partitions> ShowPartitions(const ApiOptions& api,
                                       const Call<ops::ListPartitions>& /*call*/) {
  ASSIGN_OR_RETURN(const auto table, api.node->Table());
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  ops::Partitions answer;
  for (uint32_t partition = 0; partition < table.size(); ++partition) {
    const auto& [row, copies] = table[partition];
    answer.partitions.push_back({partition, row.epoch, NameOfNode(row.node, cluster)});
    for (const shard::NodeNumber node : copies)
      answer.partitions.back().copies.push_back(NameOfNode(node, cluster));
  }
  return answer;
}

absl::StatusOr<inspect::RouteList> ScanRoutes(Node* node, const ops::Cluster& cluster,
                                              const ops::ListRoutes::Parameters& asked, bool own) {
  inspect::RouteQuery query{.prefix = asked.prefix, .limit = asked.limit, .own = own};
  if (asked.node) {
    query.node = NumberOfNode(*asked.node, cluster);
    if (!query.node)
      return absl::NotFoundError(absl::StrCat("node: there is no node '", *asked.node, "'"));
  }
  return node->Routes(query);
}

ops::Routes NameRouteTargets(const inspect::RouteList& list, const ops::Cluster& cluster) {
  ops::Routes named{.truncated = list.truncated};
  for (const inspect::RouteRow& row : list.rows) {
    named.routes.push_back({row.filter, {}, NameOfNode(row.node, cluster), row.weight});
    if (row.partition) named.routes.back().partition = *row.partition;
  }
  return named;
}

Result<ops::Routes> ListOwnRoutes(const ApiOptions& api, const Call<ops::ListRoutes>& call) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  ASSIGN_OR_RETURN(const auto own, ScanRoutes(api.node, cluster, call.parameters, /*own=*/true));
  return NameRouteTargets(own, cluster);
}

// Both a route's owner and the asked node may list it.
ops::Routes MergeRouteLists(PartsFor<ops::ListRoutes> parts, size_t limit,
                            const ops::Cluster& cluster) {
  parts.CountRefusalsAsSilent();
  std::map<std::tuple<std::string, bool, uint32_t>, ops::RouteEntry> rows;
  for (const ops::RouteEntry& row : parts.TakeRows(&ops::Routes::routes)) {
    const uint32_t number =
        row.partition.value_or(NumberOfNode(row.node.value_or(""), cluster).value_or(0));
    rows.try_emplace({row.filter, row.partition.has_value(), number}, row);
  }
  ops::Routes merged{.truncated = rows.size() > limit, .silent_nodes = parts.silent};
  for (const auto& each : parts.answers)
    merged.truncated |= each.value && each.value->truncated;
  for (auto& [key, row] : rows) {
    if (merged.routes.size() < limit) merged.routes.push_back(std::move(row));
  }
  return merged;
}

Result<ops::Routes> ListAllRoutes(const ApiOptions& api, const Call<ops::ListRoutes>& call) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  ASSIGN_OR_RETURN(const auto known, ScanRoutes(api.node, cluster, call.parameters, /*own=*/false));
  if (!known.keyed) return NameRouteTargets(known, cluster);
  Result<ops::Routes> own = ListOwnRoutes(api, call);
  if (!own.has_value()) return own;
  PartsFor<ops::ListRoutes> parts = GatherParts(api, call, own, kLongPatienceMs);
  parts.answers.push_back({.node = api.node_name(), .value = NameRouteTargets(known, cluster)});
  return MergeRouteLists(std::move(parts), call.parameters.limit, cluster);
}

}  // namespace

void AddPlacementRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListPartitions>(&api, ShowPartitions);
  router->Add<ops::ListRoutes>(&api, ListOwnRoutes, ListAllRoutes);
}

}  // namespace skein::admin

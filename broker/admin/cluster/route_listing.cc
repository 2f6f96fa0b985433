#include "broker/admin/cluster/route_listing.h"

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/admin/answers.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/render.h"
#include "broker/admin/gather.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

// Both a route's owner and the asked node may list it.
Response MergeRouteLists(Parts* parts, size_t limit, const ClusterStatus& cluster) {
  std::map<std::tuple<std::string, bool, uint64_t>, Json> rows;
  for (Json& row : RowsOf(parts, "routes")) {
    const bool durable = !row["partition"].is_null();
    const uint64_t number = durable ? CountOf(row, "partition")
                                    : NumberOfNode(StringOf(row, "node"), cluster).value_or(0);
    const std::tuple key(StringOf(row, "filter"), durable, number);
    rows.emplace(key, std::move(row));
  }
  bool truncated = rows.size() > limit;
  for (const Part& part : parts->parts)
    truncated |= (*part.json)["truncated"] == true;
  Json first = Json::array();
  for (auto& [key, row] : rows) {
    if (first.size() < limit) first.push_back(std::move(row));
  }
  return Ok(
      {{"routes", std::move(first)}, {"truncated", truncated}, {"silent_nodes", parts->silent}});
}

}  // namespace

Reply ShowRoutes(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto cluster, api.node->Cluster());
  inspect::RouteQuery query;
  query.prefix = ParameterOf(request, "prefix").value_or("");
  ASSIGN_OR_RETURN(query.limit, LimitOf(request, Api::kDefaultRoutes, Api::kMostRoutes));
  if (const auto name = ParameterOf(request, "node")) {
    query.node = NumberOfNode(*name, cluster);
    if (!query.node) return Fail(404, absl::StrCat("node: there is no node '", *name, "'"));
  }
  query.own = request.from_node;
  ASSIGN_OR_RETURN(const auto known, api.node->Routes(query));
  const std::string known_json = RenderRoutes(known, cluster);
  if (!known.keyed) return Response{200, known_json, {}};

  query.own = true;
  ASSIGN_OR_RETURN(const auto own, api.node->Routes(query));
  Request patient = request;
  patient.patience_ms = kLongPatienceMs;
  Parts parts = Gather(patient, api.peers, api.node_name(), {200, RenderRoutes(own, cluster), {}});
  AddRefusals(&parts);
  parts.parts.push_back({api.node_name(), 200, std::make_shared<Json>(Json::parse(known_json))});
  return MergeRouteLists(&parts, query.limit, cluster);
}

}  // namespace skein::admin

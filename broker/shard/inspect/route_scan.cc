#include "broker/shard/inspect/route_scan.h"

#include <iterator>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "broker/routing/group_weight.h"
#include "broker/shard/kernel/state.h"

namespace skein::shard::inspect {

bool RouteScan::Step(const ShardState& state) {
  const size_t part = part_++;
  const ShardOptions& options = state.env.options;
  if (!state.cluster.has_others()) {  // then nobody keeps routes
    state.subscriptions.ForEachFilterIn(
        part, [&](std::string_view filter) { Add(filter, false, options.node, options.node, 1); });
  } else if (query_.own) {
    state.subscriptions.ForEachFilterIn(part,
                                        [&](std::string_view filter) { AddOwn(state, filter); });
  } else {
    const NodeRoutes::View routes = state.env.Routes();
    keyed_ |= routes->keyed() > 0;
    routes->ForEachIn(part, [&](std::string_view filter, routing::Destination to, uint32_t weight) {
      AddRoute(state, filter, to, weight);
    });
  }
  return part_ == routing::RouteTable::kParts;
}

void RouteScan::AddOwn(const ShardState& state, std::string_view filter) {
  if (!filter.starts_with(query_.prefix) || filter.starts_with("$share/")) return;
  if (truncated_ && !rows_.empty() && rows_.rbegin()->second.filter < filter) return;
  absl::flat_hash_set<routing::Destination> added;
  for (const auto& member : state.subscriptions.members(state.subscriptions.Find(filter))) {
    const routing::Destination to = state.cluster.RouteTo(state.sessions[member.session].key);
    if (added.insert(to).second) AddRoute(state, filter, to, 1);
  }
}

void RouteScan::AddRoute(const ShardState& state, std::string_view filter, routing::Destination to,
                         uint32_t weight) {
  if (weight >= routing::GroupWeight::kHasFlags)
    weight = routing::GroupWeight{routing::GroupWeight::Decode(weight).connected}.Encode();
  if (weight % 2 == 1) weight = 1;  // without its marks
  if (ClusterMap::IsPartition(to)) {
    const session::PartitionId partition = ClusterMap::PartitionOf(to);
    Add(filter, true, partition, state.cluster.OwnerOf(partition), weight);
  } else {
    const NodeNumber node = ClusterMap::AddressOf(to).node();
    Add(filter, false, node, node, weight);
  }
}

void RouteScan::Merge(const RouteList& other) {
  for (const RouteRow& row : other.rows) {
    Add(row.filter, row.partition.has_value(), row.partition.value_or(row.node), row.node,
        row.weight);
  }
  truncated_ |= other.truncated;
}

void RouteScan::Add(std::string_view filter, bool partition, uint32_t number, NodeNumber node,
                    uint64_t weight) {
  if (!filter.starts_with(query_.prefix) || (query_.node && *query_.node != node)) return;
  Key key(filter, partition, number);
  if (rows_.size() >= query_.limit && (rows_.empty() || std::prev(rows_.end())->first < key)) {
    truncated_ = true;
    return;
  }
  RouteRow& row = rows_[std::move(key)];
  row.filter = filter;
  if (partition) row.partition = number;
  row.node = node;
  row.weight += weight;
  if (rows_.size() <= query_.limit) return;
  rows_.erase(std::prev(rows_.end()));
  truncated_ = true;
}

RouteList RouteScan::Take() {
  RouteList list;
  list.truncated = truncated_;
  list.keyed = keyed_;
  list.rows.reserve(rows_.size());
  for (const auto& [key, row] : rows_)
    list.rows.push_back(row);
  return list;
}

}  // namespace skein::shard::inspect

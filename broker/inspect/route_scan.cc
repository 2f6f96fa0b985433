#include "broker/inspect/route_scan.h"

#include <iterator>
#include <string_view>
#include <utility>

#include "broker/routing/group_weight.h"
#include "broker/shard/state.h"

namespace skein::shard::inspect {

bool RouteScan::Step(const ShardState& state) {
  const size_t part = part_++;
  const ShardOptions& options = state.env.options;
  const ClusterMap& cluster = state.cluster;
  if (!cluster.has_others()) {  // then nobody keeps routes
    state.subscriptions.ForEachFilterIn(
        part, [&](std::string_view filter) { Add(filter, false, options.node, options.node, 1); });
    return part_ == routing::RouteTable::kParts;
  }
  const auto add = [&](std::string_view filter, routing::Destination to, uint32_t weight) {
    if (weight >= routing::GroupWeight::kHasFlags)
      weight = routing::GroupWeight{routing::GroupWeight::Decode(weight).connected}.Encode();
    if (weight % 2 == 1) weight = 1;  // without its marks
    if (ClusterMap::IsPartition(to)) {
      const session::PartitionId partition = ClusterMap::PartitionOf(to);
      Add(filter, true, partition, cluster.OwnerOf(partition), weight);
    } else {
      const NodeNumber node = ClusterMap::AddressOf(to).node();
      Add(filter, false, node, node, weight);
    }
  };
  state.env.Routes()->ForEachIn(part, add);
  return part_ == routing::RouteTable::kParts;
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
  list.rows.reserve(rows_.size());
  for (const auto& [key, row] : rows_)
    list.rows.push_back(row);
  return list;
}

}  // namespace skein::shard::inspect

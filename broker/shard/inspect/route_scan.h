// The routes that a node knows, for operators.
//
// Purpose: goes through the node's routes, which hold what all shards of all nodes have said, and
// keeps the first `limit` rows in the order of their filters. Thread: the shard's, slice by slice;
// the result on any, after the last. Limits: `limit` rows; a slice is one 64th of the filters. What
// changes meanwhile may be in it or not.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "broker/shard/replication/partition_row.h"

namespace skein::shard {
struct ShardState;
}

namespace skein::shard::inspect {

struct RouteQuery {
  std::string prefix;              // of the filter, as text
  std::optional<NodeNumber> node;  // only what goes there
  size_t limit = 1'000;
  // Lists the plain routes of the shard's own sessions instead, since keyed routes have no text.
  bool own = false;
};

struct RouteRow {
  std::string filter;
  // A partition: of its durable sessions. Else a node: of the transient sessions that are there.
  std::optional<uint32_t> partition;
  NodeNumber node = 0;  // or the partition's owner; kNoNode: there is none
  uint64_t weight = 0;  // as RouteTable::Set() has it; of nodes, over their shards
  bool operator==(const RouteRow&) const = default;
};

struct RouteList {
  std::vector<RouteRow> rows;
  bool truncated = false;  // there are more
  bool keyed = false;      // the node has keyed routes, which only their owners can list
};

class RouteScan {
 public:
  explicit RouteScan(RouteQuery query) : query_(std::move(query)) {}

  // True: that was all.
  bool Step(const ShardState& state);

  // Adds the result of another shard.
  void Merge(const RouteList& other);
  RouteList Take();

 private:
  // Filter, whether a partition, its number or the node's.
  using Key = std::tuple<std::string, bool, uint32_t>;

  void AddOwn(const ShardState& state, std::string_view filter);
  void AddRoute(const ShardState& state, std::string_view filter, uint32_t to, uint32_t weight);
  void Add(std::string_view filter, bool partition, uint32_t number, NodeNumber node,
           uint64_t weight);

  const RouteQuery query_;
  size_t part_ = 0;
  bool truncated_ = false;
  bool keyed_ = false;
  std::map<Key, RouteRow> rows_;
};

}  // namespace skein::shard::inspect

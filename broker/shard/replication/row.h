// Where a partition is kept, as the cluster's state has it.
//
// Purpose: one row, and the three ways in which it may change. A change is written only if the
// whole row is still what it was made from, and takes the next epoch: so no row is ever what an
// earlier one was, and a change that was asked for long ago fails. Thread: a value.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/shard/replication/partition_row.h"

namespace skein::replication {

using shard::kNoNode;
using shard::NodeNumber;

// Names a data directory. A node that has lost its own comes back with another one, which has
// nothing.
using StoreId = uint64_t;

struct Copy {
  NodeNumber node = kNoNode;
  StoreId store = 0;
  auto operator<=>(const Copy&) const = default;
  template <typename H>
  friend H AbslHashValue(H hash, const Copy& copy) {
    return H::combine(std::move(hash), copy.node, copy.store);
  }
};
using Copies = std::vector<Copy>;

struct Row {
  uint64_t epoch = 0;
  NodeNumber owner = kNoNode;
  Copies in_sync;  // all that has been acknowledged is there; by node, the owner among them

  bool Has(const Copy& copy) const {
    return std::find(in_sync.begin(), in_sync.end(), copy) != in_sync.end();
  }

  // The owner is another one of those in sync: at a start, a failover, a planned hand-over.
  Row TakenBy(NodeNumber node) const { return {epoch + 1, node, in_sync}; }
  Row With(const Copy& copy) const {
    Row row{epoch + 1, owner, in_sync};
    row.in_sync.insert(std::lower_bound(row.in_sync.begin(), row.in_sync.end(), copy), copy);
    return row;
  }
  Row Without(const Copy& copy) const {
    Row row{epoch + 1, owner, in_sync};
    row.in_sync.erase(std::find(row.in_sync.begin(), row.in_sync.end(), copy));
    return row;
  }

  bool operator==(const Row&) const = default;
  template <typename H>
  friend H AbslHashValue(H hash, const Row& row) {
    return H::combine(std::move(hash), row.epoch, row.owner, row.in_sync);
  }
};

// To be written if the row still is `from`.
struct Change {
  Row from;
  Row to;
  bool operator==(const Change&) const = default;
  template <typename H>
  friend H AbslHashValue(H hash, const Change& change) {
    return H::combine(std::move(hash), change.from, change.to);
  }
};

}  // namespace skein::replication

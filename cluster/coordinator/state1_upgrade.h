// Takes a node, and the first node its cluster, from cluster state 1 to the present one.
//
// Purpose: runs before a node joins. It waits while nodes of 43dda70 run, replaces their keys by a
// state in one transaction, has the store prepared, and last rewrites the node's file. Each step
// can be repeated, so a process that is killed goes on at its next start. A node without data never
// replaces the keys, and forms no cluster beside them. Thread: confined; calls wait for the store.
// Errors: FailedPrecondition, DataLoss and Unimplemented say what to do; others may pass.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/log.h"
#include "broker/base/types.h"
#include "broker/session/store.h"
#include "cluster/coordinator/state_store.h"

namespace skein::cluster {

// Takes out of the store's partitions whatever belongs to the node, since a partition that another
// node owns is overwritten with that node's. Returns the partitions in which clients have sessions.
using PrepareStore = std::function<absl::StatusOr<std::vector<session::PartitionId>>()>;

struct State1Upgrade {
  StateStore* store = nullptr;
  std::string node;
  std::string data_dir;
  uint32_t partitions = 0;
  PrepareStore prepare_store;
  Logger* log = nullptr;

  // Empty: the node may join. Else what it waits for, for operators; nothing was changed then.
  // now: milliseconds since 1970.
  absl::StatusOr<std::string> Step(TimeMs now) const;
};

}  // namespace skein::cluster

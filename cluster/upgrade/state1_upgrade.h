// Upgrades a node from cluster state format 1. The first node to do so also converts the cluster's
// state.
//
// Purpose: runs before a node joins. It waits while nodes of 43dda70 run, replaces their keys by a
// state in one transaction, has the store prepared, and last rewrites the node's file. Each step
// can be repeated, so a process that is killed goes on at its next start. A node without data never
// replaces the keys, and forms no cluster beside them. Thread: confined; calls wait for the store.
// Errors: FailedPrecondition, DataLoss and Unimplemented say what to do; other errors may be
// temporary.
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

// Moves the node's own data out of the store's partitions, since a partition that another node owns
// is overwritten with the owner's copy. Returns the partitions in which clients have sessions.
using PrepareStore = std::function<absl::StatusOr<std::vector<session::PartitionId>>()>;

struct State1Upgrade {
  StateStore* store = nullptr;
  std::string node;
  std::string data_dir;
  uint32_t partitions = 0;
  PrepareStore prepare_store;
  Logger* log = nullptr;

  // Returns an empty string if the node may join. Otherwise nothing was changed, and the string
  // tells operators what the node waits for. now: milliseconds since 1970.
  absl::StatusOr<std::string> Step(TimeMs now) const;
};

}  // namespace skein::cluster

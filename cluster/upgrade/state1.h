// Converts a cluster state of format 1 to the current format.
//
// Purpose: release 43dda70 kept a cluster in many keys of etcd, with one copy of each partition
// (docs/internals/formats.md). These functions turn the keys into a ClusterState in which no node
// has started yet. Thread: pure. Errors: DataLoss names the key that makes no sense.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/state_store.h"

namespace skein::cluster {

struct State1 {
  ClusterState state;                // each partition has one copy, on its owner
  std::vector<std::string> running;  // nodes whose lease has not ended
};

// Returns nullopt if the keys are not those of a cluster of format 1. now: milliseconds since 1970.
absl::StatusOr<std::optional<State1>> ParseState1(const State1Keys& keys, TimeMs now);

// A backup of release 43dda70 does not say who owned what, nor how many nodes there were. So all
// partitions begin offline, owned by a placeholder node that stands for the backups that have not
// started yet.
ClusterState AwaitBackups(std::string id, uint32_t partitions);

// Assigns to `node` those of `partitions` that still wait for a backup. They stay offline until the
// node starts. Returns the partitions that another node has. ResourceExhausted: as Register().
absl::StatusOr<std::vector<session::PartitionId>> ClaimFromBackup(
    const std::string& node, const std::vector<session::PartitionId>& partitions, TimeMs now,
    ClusterState* state);

}  // namespace skein::cluster

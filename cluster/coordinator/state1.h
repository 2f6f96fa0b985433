// Cluster state 1, and the state that follows from it.
//
// Purpose: release 43dda70 kept a cluster in many keys of etcd, with one copy of each partition
// (docs/internals/formats.md). These are the rules by which it becomes a ClusterState whose nodes
// are all awaited. Thread: pure. Errors: DataLoss names the key that makes no sense.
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
  ClusterState state;                // each partition is with its owner alone
  std::vector<std::string> running;  // nodes whose lease has not ended
};

// None: the keys are not those of such a cluster. now: milliseconds since 1970.
absl::StatusOr<std::optional<State1>> ParseState1(const State1Keys& keys, TimeMs now);

// A backup of that release does not say who owned what, nor how many nodes there were. So all
// partitions begin offline, with a node that stands for the backups that have not started yet.
ClusterState AwaitBackups(std::string id, uint32_t partitions);

// Gives the node those of `partitions` that still wait for a backup; it is awaited with them.
// Returns the ones that another node has. ResourceExhausted: as Register().
absl::StatusOr<std::vector<session::PartitionId>> ClaimFromBackup(
    const std::string& node, const std::vector<session::PartitionId>& partitions, TimeMs now,
    ClusterState* state);

}  // namespace skein::cluster

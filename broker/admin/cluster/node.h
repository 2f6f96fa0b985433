// The port to the node that the admin API is about.
//
// Purpose: what operators are shown, and what they can ask for, as values. Owner: cmd/ implements
// it. Thread: any of the API's. Errors: FailedPrecondition: not as things stand (409); NotFound;
// InvalidArgument; Unavailable: not now, for example while the node starts (503).
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/admin/operations/cluster.h"
#include "broker/admin/operations/status.h"
#include "broker/base/cluster_version.h"
#include "broker/shard/inspect/route_scan.h"
#include "broker/shard/replication/partition_row.h"

namespace skein::admin {

namespace inspect = shard::inspect;

struct PlacedPartition {
  shard::PartitionRow row;
  std::vector<shard::NodeNumber> copies;  // who has all of it, the owner among them
};

// By partition.
using NewOwners = std::map<uint32_t, shard::NodeNumber>;

class Node {
 public:
  virtual ~Node() = default;

  // Its node.id.
  virtual const std::string& name() const = 0;
  // Without the fields that Cluster() tells too.
  virtual absl::StatusOr<ops::NodeOverview> Overview(bool with_history) = 0;
  // One sample a minute of the last day, the oldest first.
  virtual std::vector<ops::NodeFigures> Minutes() = 0;

  virtual ops::Readiness Ready() = 0;
  // Empty if the process does its work at all: its event loops turn, its disk answers. Says nothing
  // of other nodes: a restart would not mend those.
  virtual ops::Texts WhyNotLive() = 0;
  // Empty if it has ever been ready to serve since it began.
  virtual ops::Texts WhyNotStarted() = 0;
  // This node's view. It lacks `rebalance`, `differing_settings` and what a ClusterSurvey adds.
  virtual absl::StatusOr<ops::Cluster> Cluster() = 0;
  // By partition.
  virtual absl::StatusOr<std::vector<PlacedPartition>> Table() = 0;
  // How many partitions some shard of this node cannot send to at their owner in Table().
  virtual absl::StatusOr<size_t> CountUnserved() = 0;
  // Those that are not empty; none where partitions have no copies.
  virtual absl::StatusOr<std::vector<ops::PartitionLog>> Logs() = 0;
  virtual absl::StatusOr<inspect::RouteList> Routes(const inspect::RouteQuery& query) = 0;

  // Both return when it has begun.
  virtual absl::Status Drain() = 0;
  virtual absl::Status Leave() = 0;
  // Another node is gone for good, with its sessions.
  virtual absl::Status Forget(const std::string& node) = 0;
  // Gives the cluster's state back to a coordinator that has lost it; false: it has not.
  virtual absl::StatusOr<bool> RestoreState(bool lose_newer) = 0;
  // These nodes serve these offline partitions from now on, with what they have of them.
  virtual absl::Status Recover(const NewOwners& owners) = 0;
  // Raises the cluster version to the newest; false: it was there.
  virtual absl::StatusOr<bool> Finalize() = 0;
};

// These return null, or nothing, if the cluster has no such member.
ops::Nullable<std::string> NameOfNode(shard::NodeNumber number, const ops::Cluster& cluster);
std::optional<shard::NodeNumber> NumberOfNode(const std::string& name, const ops::Cluster& cluster);

// Sets `ok`, `ready` and `reasons` by the other fields. problem: any other reason; may be empty.
ops::Readiness JudgeReadiness(ops::Readiness readiness, const std::string& problem);

}  // namespace skein::admin

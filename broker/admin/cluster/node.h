// The port to the node that the admin API is about.
//
// Purpose: what operators are shown, and what they can ask for, as values. Owner: cmd/ implements
// it. Thread: any of the API's. Errors: FailedPrecondition: not as things stand (409); NotFound;
// InvalidArgument; Unavailable: not now, for example while the node starts (503).
#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/base/cluster_version.h"
#include "broker/base/stats.h"
#include "broker/base/types.h"
#include "broker/server/config/agreement.h"
#include "broker/shard/inspect/dropping_client.h"
#include "broker/shard/inspect/route_scan.h"
#include "broker/shard/replication/partition_row.h"

namespace skein::admin {

namespace inspect = shard::inspect;

// What a load balancer has to know. Each of them: true is good, but for `draining`.
struct Readiness {
  bool serving = false;  // clients are let in
  bool joined = false;   // what the other nodes' clients subscribe to was known before that
  bool lease = false;    // acknowledgements are possible: see docs/monitoring.md
  bool draining = false;
  std::string waiting = {};  // what an operator has to do before the node can start
  std::string problem = {};  // any other reason why its cluster does not call it ready

  bool ready() const { return serving && joined && lease && !draining && problem.empty(); }
};

// Of one question that probes ask; `reasons` say why not.
struct Health {
  std::vector<std::string> reasons;

  bool ok() const { return reasons.empty(); }
};

struct ClusterMember {
  std::string node;
  shard::NodeNumber number = 0;
  std::string address;  // for the other nodes; may be empty
  std::string state;    // joining, active, draining or away
  bool self = false;
  bool linked = false;  // this node reaches it
  size_t partitions = 0;
  std::string reason = {};   // why it is offline; empty: it is not, or that is not known here
  std::string zone = {};     // empty: it has none, or that is not known here
  std::string machine = {};  // likewise
  bool retired = false;      // it is drained or replaced, and has no copies left
  std::optional<uint64_t> sockets = {};  // of clients; none: it has not told
  // See SyncTimes; none: it has not told, or its disk is idle.
  std::optional<uint64_t> sync_micros = {};
  bool slow_disk = false;
};

struct RebalanceStatus {
  bool automatic = false;      // this node's cluster.rebalance
  std::string state = "idle";  // or running, paused, stopped; unknown if the leader has not told
  std::string reason = {};
};

struct PlacedPartition {
  shard::PartitionRow row;
  std::vector<shard::NodeNumber> copies;  // who has all of it, the owner among them
};

// What this node has of a partition's log.
struct LocalLog {
  uint32_t partition = 0;
  uint64_t sequence = 0;  // of its last frame
};

// By partition.
using NewOwners = std::map<uint32_t, shard::NodeNumber>;

// On how many living nodes partitions should be, and how many are on fewer.
struct Redundancy {
  size_t copies = 1;
  size_t min_copies = 1;
  size_t at_risk = 0;                    // fewer than `copies`
  size_t below_min = 0;                  // fewer than `min_copies`, but some
  size_t offline = 0;                    // none
  TimeMs at_risk_since = 0;              // milliseconds since 1970; 0: none is
  size_t on_one_machine = 0;             // several, all on the same machine
  std::vector<std::string> causes = {};  // of copies that are missing
};

struct ClusterStatus {
  std::string node;
  shard::NodeNumber number = 0;
  std::string version;
  std::string cluster;
  std::string coordinator;        // none, fixed, etcd or kubernetes
  std::optional<bool> lease;      // with a coordinator only
  std::string state;              // starting, serving, draining, drained, leaving, out of service
  size_t partitions = 0;          // of all
  size_t moving = 0;              // those that this node is giving away now
  std::string coordinator_error;  // empty: it answers
  Redundancy redundancy;
  std::vector<ClusterMember> members;
  ClusterVersionStatus cluster_version;
  std::string not_ready = {};  // see Readiness::problem
  std::string unfit = {};      // why the node would step aside if the cluster could do without it
  std::vector<std::string> needed_nodes = {};  // offline, with the copies of offline partitions
  bool clock_disputed = false;                 // so nothing expires on this node
  // With a coordinator: the version of the state that this shows, and in all of the cluster the
  // partitions that are to get another owner, or other copies.
  uint64_t state_version = 0;
  size_t to_move = 0;
  size_t to_copy = 0;
  RebalanceStatus rebalance = {};
  config::Digests settings = {};  // only for another node
  std::vector<config::Difference> differing_settings = {};
};

// Seconds, of the last ten seconds; none: nothing was measured.
struct Latency {
  std::optional<double> p50, p99;
};

// What this node counted, at one moment.
struct NodeFigures {
  TimeMs time = 0;  // since 1970
  TimeMs uptime_ms = 0;
  uint64_t connections = 0;
  uint64_t sessions = 0;
  uint64_t subscriptions = 0;
  uint64_t retained_messages = 0;
  uint64_t queued_messages = 0;
  // Since the node started.
  uint64_t messages_in = 0;
  uint64_t messages_out = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  std::array<uint64_t, kDropReasonNames.size()> dropped = {};  // by DropReason
  uint64_t cpu_ms = 0;                                         // of all threads
  uint64_t memory_bytes = 0;                                   // resident
  Latency publish_ack, publish_deliver;
};

struct NodeOverview : NodeFigures {
  uint64_t routes = 0;  // filters that somebody has subscribed to, on any node
  uint64_t outbox_messages = 0;
  std::vector<inspect::DroppingClient> dropping_clients;
  bool reload_refused = false;       // the last one, whole or in part
  std::vector<NodeFigures> history;  // of the last minutes, the oldest first
  struct Door {
    std::string name;
    std::string url;
  };
  std::vector<Door> websocket_listeners;
  struct Listener {
    std::string name;
    std::string url;
    uint64_t connections = 0;
  };
  std::vector<Listener> listeners;
  // Of the disk of data_dir; both 0: there is none.
  uint64_t disk_free_bytes = 0;
  uint64_t disk_size_bytes = 0;
};

class Node {
 public:
  virtual ~Node() = default;

  // Its node.id.
  virtual const std::string& name() const = 0;
  virtual absl::StatusOr<NodeOverview> Overview() = 0;
  // One sample a minute of the last day, the oldest first.
  virtual std::vector<NodeFigures> Minutes() = 0;

  virtual Readiness Ready() = 0;
  // Whether the process does its work at all: its event loops turn, its disk answers. Says nothing
  // of other nodes: a restart would not mend those.
  virtual Health Alive() = 0;
  // Whether it has ever been ready to serve since it began.
  virtual Health Started() = 0;
  virtual absl::StatusOr<ClusterStatus> Cluster() = 0;
  // By partition.
  virtual absl::StatusOr<std::vector<PlacedPartition>> Table() = 0;
  // How many partitions some shard of this node cannot send to at their owner in Table().
  virtual absl::StatusOr<size_t> CountUnserved() = 0;
  // Those that are not empty; none where partitions have no copies.
  virtual absl::StatusOr<std::vector<LocalLog>> Logs() = 0;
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

}  // namespace skein::admin

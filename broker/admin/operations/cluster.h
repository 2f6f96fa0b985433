// The operations about the cluster: its members, partitions and routes. Thread: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/operations/common.h"

namespace skein::ops {

enum class MemberState : uint8_t { kJoining, kActive, kStopping, kDraining, kOffline };
constexpr auto NamesOf(MemberState /*value*/) {
  return std::to_array<std::string_view>({"joining", "active", "stopping", "draining", "offline"});
}

struct Member {
  SKEIN_OBJECT(Member);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(uint16_t, number);
  SKEIN_FIELD(std::string, address);
  SKEIN_FIELD(MemberState, state);
  SKEIN_FIELD(std::optional<std::string>, reason,
              "Why an offline node was evicted or has stepped aside, if this node knows it.");
  SKEIN_FIELD(std::optional<std::string>, zone,
              "Its node.zone, if it has one. With a fixed list a node knows only its own.");
  SKEIN_FIELD(std::optional<std::string>, machine, "Its node.machine, likewise.");
  SKEIN_FIELD(bool, self);
  SKEIN_FIELD(bool, linked, "This node reaches it.");
  SKEIN_FIELD(size_t, partitions);
  SKEIN_FIELD(std::optional<uint64_t>, sockets,
              "Client sockets that it holds; absent if it was not asked or has not answered.");
  SKEIN_FIELD(std::optional<uint64_t>, sync_micros,
              "Microseconds that a sync of its disk typically took in the last minute; absent like "
              "`sockets`, or if it was idle.");
  SKEIN_FIELD(std::optional<bool>, slow_disk,
              "Present if its disk is much slower than those of the other nodes.");
  SKEIN_FIELD(std::optional<bool>, retired,
              "Present if it is drained or replaced, and has no copies left.");
};

enum class RebalanceMode : uint8_t { kOff, kAuto };
constexpr auto NamesOf(RebalanceMode /*value*/) {
  return std::to_array<std::string_view>({"off", "auto"});
}

enum class RebalanceState : uint8_t { kIdle, kRunning, kPaused, kStopped, kUnknown };
constexpr auto NamesOf(RebalanceState /*value*/) {
  return std::to_array<std::string_view>({"idle", "running", "paused", "stopped", "unknown"});
}

struct RebalanceStatus {
  SKEIN_OBJECT(RebalanceStatus);
  SKEIN_FIELD(RebalanceMode, mode, "This node's cluster.rebalance.");
  SKEIN_FIELD(RebalanceState, state);
  SKEIN_FIELD(std::string, reason, "Text for people; may be empty.");

  bool automatic() const { return mode == RebalanceMode::kAuto; }
};

struct DifferingSetting {
  SKEIN_OBJECT(DifferingSetting, "A setting that must be the same on all nodes, and is not.");
  SKEIN_FIELD(std::string, key, "A key, connectors[NAME] or checks[NAME].");
  SKEIN_FIELD(std::vector<Texts>, nodes, "Groups of nodes that agree, the largest first.");
};
// It is empty if the nodes agree.
using DifferingSettings = std::optional<std::vector<DifferingSetting>>;

enum class CoordinatorKind : uint8_t { kNone, kFixed, kEtcd, kKubernetes };
constexpr auto NamesOf(CoordinatorKind /*value*/) {
  return std::to_array<std::string_view>({"none", "fixed", "etcd", "kubernetes"});
}

struct Cluster {
  SKEIN_OBJECT(Cluster);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(uint16_t, number);
  SKEIN_FIELD(std::string, version);
  SKEIN_FIELD(uint32_t, cluster_version, "Which records and frames may be used.");
  SKEIN_FIELD(uint32_t, newest_cluster_version, "The highest that this node's program supports.");
  SKEIN_FIELD(Texts, waiting_for_finalize, "What is not used until the cluster version is raised.");
  SKEIN_FIELD(Nullable<std::string>, finalize_blocked,
              "Why the cluster version cannot be raised now.");
  SKEIN_FIELD(std::string, cluster);
  SKEIN_FIELD(CoordinatorKind, coordinator);
  SKEIN_FIELD(Nullable<bool>, lease, "null: there is no coordinator.");
  SKEIN_FIELD(NodeState, state);
  SKEIN_FIELD(bool, ready);
  SKEIN_FIELD(std::optional<std::string>, not_ready,
              "Why the node waits to join, waits for its copies, or is out of service.");
  SKEIN_FIELD(std::optional<std::string>, unfit,
              "Why the node would step aside if the cluster could do without it.");
  SKEIN_FIELD(std::optional<bool>, clock_disputed,
              "Present while no majority confirms this node's clock against a peer's; nothing "
              "expires on it meanwhile.");
  SKEIN_FIELD(size_t, partitions);
  SKEIN_FIELD(size_t, moving, "Partitions that this node is giving away now.");
  SKEIN_FIELD(size_t, to_move, "Partitions of any node that are to get another owner.");
  SKEIN_FIELD(size_t, to_copy, "Partitions of any node with a copy to make or drop.");
  SKEIN_FIELD(bool, settled, "All moves and copies are done, and every node knows it.");
  SKEIN_FIELD(Texts, unsettled,
              "What the cluster waits for, as text for people; empty when it has settled.");
  SKEIN_FIELD(uint64_t, state_version,
              "Grows with each change of members, owners or copies; 0 without a coordinator.");
  SKEIN_FIELD(RebalanceStatus, rebalance);
  SKEIN_FIELD(Nullable<std::string>, coordinator_error);
  SKEIN_FIELD(size_t, copies, "On how many living nodes a partition should be.");
  SKEIN_FIELD(size_t, min_copies);
  SKEIN_FIELD(size_t, at_risk, "Partitions on fewer living nodes than `copies`.");
  SKEIN_FIELD(size_t, below_min, "Partitions on fewer living nodes than `min_copies`, but some.");
  SKEIN_FIELD(size_t, offline, "Partitions on no living node.");
  SKEIN_FIELD(size_t, on_one_machine,
              "Partitions with several living copies that are all on one node.machine.");
  SKEIN_FIELD(std::optional<Texts>, missing_copies,
              "Why copies of partitions are missing, one sentence for each cause; absent if none "
              "is.");
  SKEIN_FIELD(std::optional<Texts>, needed_nodes,
              "The offline nodes that have the copies of offline partitions; absent if there are "
              "none.");
  SKEIN_FIELD(DifferingSettings, differing_settings, "Absent if there are none.");
  SKEIN_FIELD(Nullable<Time>, at_risk_since);
  SKEIN_FIELD(std::vector<Member>, members);
};

struct GetCluster : Operation {
  SKEIN_OPERATION(GetCluster, .method = "GET", .path = "/api/v1/cluster", .tag = "cluster",
                  .summary = "The members, and how this node stands");
  // A node's own view, for which it has asked no other node.
  struct Part : Cluster {
    SKEIN_OBJECT(Part);
    SKEIN_INHERIT(Cluster);
    SKEIN_FIELD(std::optional<Map<std::string>>, settings, "Their digests, by key.");
  };
  using Nodes = PartsOf<Part>;
  using Answer = Cluster;
};

struct PartitionOwner {
  SKEIN_OBJECT(PartitionOwner);
  SKEIN_FIELD(uint32_t, partition);
  SKEIN_FIELD(uint64_t, epoch);
  SKEIN_FIELD(Nullable<std::string>, node);
  SKEIN_FIELD(std::vector<Nullable<std::string>>, copies);
};

struct Partitions {
  SKEIN_OBJECT(Partitions);
  SKEIN_FIELD(std::vector<PartitionOwner>, partitions);
};

struct ListPartitions : Operation {
  SKEIN_OPERATION(ListPartitions, .method = "GET", .path = "/api/v1/partitions", .tag = "cluster",
                  .summary = "The node that owns each partition");
  using Answer = Partitions;
};

struct RouteEntry {
  SKEIN_OBJECT(RouteEntry);
  SKEIN_FIELD(std::string, filter);
  SKEIN_FIELD(Nullable<uint32_t>, partition, "null: to the transient sessions of the node.");
  SKEIN_FIELD(Nullable<std::string>, node);
  SKEIN_FIELD(uint64_t, weight);
};

struct Routes {
  SKEIN_OBJECT(Routes);
  SKEIN_FIELD(std::vector<RouteEntry>, routes);
  SKEIN_FIELD(bool, truncated);
  SKEIN_FIELD(Texts, silent_nodes,
              "Nodes that were asked for their routes and did not answer. Only a node with many "
              "routes asks the others.");
};

struct ListRoutes : Operation {
  SKEIN_OPERATION(ListRoutes, .method = "GET", .path = "/api/v1/routes", .tag = "cluster",
                  .summary = "Where messages go", .statuses = {{404}});
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, prefix, "Of the filter.");
    SKEIN_FIELD(std::optional<std::string>, node, "Only what goes there.");
    SKEIN_FIELD_OR(size_t, limit, 1'000, "Rows.", {.least = 1, .most = 10'000});
  };
  using Nodes = PartsOf<Routes>;  // the routes of the node's own sessions
  using Answer = Routes;
};

struct PartitionCopy {
  SKEIN_OBJECT(PartitionCopy);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(bool, in_sync);
  SKEIN_FIELD(Nullable<uint64_t>, sequence, "Of its last frame; null: the node does not answer.");
};

enum class PartitionState : uint8_t { kOk, kAtRisk, kOffline };
constexpr auto NamesOf(PartitionState /*value*/) {
  return std::to_array<std::string_view>({"ok", "at_risk", "offline"});
}

struct PartitionCopies {
  SKEIN_OBJECT(PartitionCopies);
  SKEIN_FIELD(uint32_t, partition);
  SKEIN_FIELD(PartitionState, state);
  SKEIN_FIELD(Nullable<std::string>, owner);
  SKEIN_FIELD(std::vector<PartitionCopy>, copies);
  SKEIN_FIELD(std::optional<std::string>, new_owner, "Only in the answer to a recovery.");
};

struct Copies : FromAllNodes {
  SKEIN_OBJECT(Copies);
  SKEIN_FIELD(std::vector<PartitionCopies>, partitions);
  SKEIN_INHERIT(FromAllNodes);
};

struct PartitionLog {
  SKEIN_OBJECT(PartitionLog);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(uint32_t, partition);
  SKEIN_FIELD(uint64_t, sequence, "Of its last frame.");
};

struct ListCopies : Operation {
  SKEIN_OPERATION(ListCopies, .method = "GET", .path = "/api/v1/copies", .tag = "cluster",
                  .summary = "What each node has of each partition");
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<PartitionLog>, logs);
  };
  using Nodes = PartsOf<Part>;
  using Answer = Copies;
};

struct RecoveryRequest {
  static constexpr char kProblem[] = "the body may only have \"lose_newer\": true or false";

  SKEIN_STRICT_REQUEST(RecoveryRequest);
  static constexpr std::string_view kUnknownField = kProblem;
  SKEIN_FIELD(std::optional<bool>, lose_newer,
              "Give up what only the offline nodes have. Without it, that is only shown.",
              {.problem = kProblem});
};

struct Recovery {
  SKEIN_OBJECT(Recovery);
  SKEIN_FIELD(bool, state_restored);
  SKEIN_FIELD(bool, recovered);
  SKEIN_FIELD(std::vector<PartitionCopies>, partitions, "Those that were offline.");
};

struct RecoverCluster : Operation {
  SKEIN_OPERATION(
      RecoverCluster, .method = "POST", .path = "/api/v1/cluster/recover", .role = Role::kAdmin,
      .tag = "cluster",
      .summary = "Bring back offline partitions, or a state that the coordinator has lost",
      .statuses = {{409}});
  using Body = RecoveryRequest;
  using Answer = Recovery;
};

struct ClusterChangeBegun {
  SKEIN_OBJECT(ClusterChangeBegun);
  SKEIN_FIELD(bool, accepted);
};

struct RebalanceCluster : Operation {
  SKEIN_OPERATION(RebalanceCluster, .method = "POST", .path = "/api/v1/cluster/rebalance",
                  .role = Role::kOperate, .tag = "cluster",
                  .summary = "Spread the client sockets evenly over all nodes",
                  .statuses = {{202, "It has begun."}, {409}});
  using Answer = ClusterChangeBegun;
};

// The leader tells a node to close sockets. Without `close`, a node asks the leader for a run.
struct OrderRebalance : Operation {
  SKEIN_OPERATION(OrderRebalance, .method = "POST", .path = RebalanceCluster::endpoint().path,
                  .role = Role::kOperate, .statuses = {{202}}, .between_nodes = true);
  struct Body {
    SKEIN_REQUEST(Body);
    SKEIN_FIELD(std::optional<int64_t>, close, "", {.least = 0});
    SKEIN_FIELD(std::optional<bool>, new_lap);
  };
  using Answer = ClusterChangeBegun;
};

struct DrainNode : Operation {
  SKEIN_OPERATION(DrainNode, .method = "POST", .path = "/api/v1/cluster/drain",
                  .role = Role::kOperate, .tag = "cluster",
                  .summary = "Hand all partitions of this node over",
                  .statuses = {{202, "It has begun."}, {409}});
  using Answer = ClusterChangeBegun;
};

struct LeaveCluster : Operation {
  SKEIN_OPERATION(LeaveCluster, .method = "POST", .path = "/api/v1/cluster/leave",
                  .role = Role::kAdmin, .tag = "cluster",
                  .summary = "Drain, leave the cluster permanently, then end the process",
                  .statuses = {{202, "It has begun."}, {409}});
  using Answer = ClusterChangeBegun;
};

struct Sure {
  static constexpr char kProblem[] =
      "the sessions of that node are lost by this; if that is meant, send "
      "{\"lose_sessions\": true}";

  SKEIN_REQUEST(Sure);
  SKEIN_FIELD(bool, lose_sessions, "",
              {.required = true, .problem = kProblem, .schema = R"({"const": true})"});
};

struct NodeRemoved {
  SKEIN_OBJECT(NodeRemoved);
  SKEIN_FIELD(bool, forgotten);
};

struct RemoveNode : Operation {
  SKEIN_OPERATION(RemoveNode, .method = "POST", .path = "/api/v1/cluster/nodes/{node}/leave",
                  .role = Role::kAdmin, .tag = "cluster",
                  .summary = "Remove a node that has failed permanently, with its sessions",
                  .statuses = {{404}, {409}});
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, node, "Its node.id.");
  };
  using Body = Sure;
  using Answer = NodeRemoved;
};

struct Finalized {
  SKEIN_OBJECT(Finalized);
  SKEIN_FIELD(uint32_t, cluster_version);
  SKEIN_FIELD(bool, raised, "False: the cluster was at that version already.");
};

struct FinalizeCluster : Operation {
  SKEIN_OPERATION(FinalizeCluster, .method = "POST", .path = "/api/v1/cluster/finalize",
                  .role = Role::kAdmin, .tag = "cluster",
                  .summary =
                      "Raise the cluster version to the newest, if all members support it; the "
                      "release before cannot run afterwards",
                  .statuses = {{409}});
  using Answer = Finalized;
};

}  // namespace skein::ops

// What operators see of the cluster, and their commands to it.
//
// Purpose: reports members, partitions and redundancy as this node knows them; passes questions of
// the admin API to other nodes; checks the commands to drain, leave, forget and recover, and gives
// them to the coordinator. Owner: Clustering. Thread: any; Tick() on the main thread. Errors: a
// refused command is FailedPrecondition, with a message that says what to do.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/peers.h"
#include "broker/server/config/config.h"
#include "broker/shard/node/broker.h"
#include "cluster/coordinator/coordinator.h"
#include "cluster/coordinator/queue_room.h"
#include "cluster/coordinator/scale.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

struct ClusterView {
  ops::Cluster status;  // without this node's name, state and versions
  std::vector<admin::PlacedPartition> table;
  bool may_promise = true;
  size_t lost = 0;             // partitions whose sessions this process has given up
  TimeMs silent_ms = 0;        // since the coordinator has answered
  bool state_missing = false;  // see CoordinatorView
};

// The same status for a node that has no cluster.
ops::Cluster StatusOfSingleNode(const config::Config& config, size_t partitions);

class ClusterAdmin {
 public:
  // Whether this node has its partitions, is giving them away, or is out of service.
  enum class Phase : uint8_t { kMember, kDraining, kDrained, kLeaving, kAside };

  struct Parts {
    shard::Broker* broker = nullptr;
    const PeerNet* net = nullptr;
    Coordinator* coordinator = nullptr;  // null: the nodes are a fixed list
    shard::NodeNumber self = 0;
    std::vector<Member> fixed_members;
    std::vector<shard::PartitionRow> fixed_table;
    std::function<absl::Status()> may_leave;  // see ClusteringPorts
    Logger* log = nullptr;
  };

  ClusterAdmin(const config::Config& config, Parts parts)
      : config_(config), parts_(std::move(parts)) {}

  Phase phase() const;
  ClusterView View() const;
  std::vector<Member> Members() const {
    return parts_.coordinator == nullptr ? parts_.fixed_members : parts_.coordinator->Nodes();
  }
  const PeerNet& net() const { return *parts_.net; }
  // Returns "#" and the number for a node that is no longer known.
  std::string NameOf(uint32_t number) const;
  // See admin::Peers.
  admin::PeerAnswers Ask(const admin::Request& request, const std::string& node) const;
  QueueLoad OwnQueues() const;
  // The queues for which the other nodes would have no room if this node left.
  QueueExcess ExcessOfLeaving() const;

  absl::Status StartDrain() { return Intend(Intent::kDrain); }
  absl::Status StartLeave();
  absl::Status Forget(const std::string& node);
  absl::StatusOr<bool> RestoreState(bool lose_newer);
  absl::Status Recover(const admin::NewOwners& owners);

  // Logs the offline nodes that have the only copies of partitions. Needs a coordinator. Call it
  // about once a second.
  void Tick();

 private:
  ClusterView ViewOfFixedList(const std::vector<shard::NodeNumber>& linked) const;
  ClusterView ViewOfCoordinator() const;
  absl::Status Intend(Intent intent);

  const config::Config& config_;
  const Parts parts_;
  NeededNodes needed_;
  TimeMs tell_needed_at_ = kNever;
};

}  // namespace skein::cluster

// The cluster's side of the process.
//
// Purpose: finds out who the other nodes are (a fixed list, or a coordinator), runs the links to
// them, and carries out what cluster::MembershipCore decides.
// Owner and thread: the main thread; events of the coordinator are passed on from its own.
// Life: Join(), Connect(), Start(), Drain(), Stop(). Errors: a message that says what to do.
#pragma once

#include <atomic>
#include <csignal>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "broker/admin/node.h"
#include "broker/admin/peers.h"
#include "broker/config/config.h"
#include "broker/node/broker.h"
#include "cluster/coordinator/coordinator.h"
#include "cluster/coordinator/formation_guard.h"
#include "cluster/coordinator/scale_watch.h"
#include "cluster/link/grpc_log.h"
#include "cluster/link/peer_net.h"
#include "cluster/upgrade/outbox_feeder.h"
#include "cluster/upgrade/state1_upgrade.h"
#include "cluster/version/version_keeper.h"
#include "cmd/skeinmqd/cluster_certificates.h"

namespace skein {

// How the cluster stands, as this node knows it.
struct NodeStanding {
  cluster::Member member;
  bool live = false;
  std::string state;
  std::string reason = {};  // why it is offline, if that is known
  std::string zone = {};
  std::string machine = {};
};
struct Standing {
  std::vector<NodeStanding> nodes;
  std::vector<shard::PartitionRow> table;
  std::vector<std::vector<shard::NodeNumber>> places;  // who has a copy of each
  bool counted = true;                                 // by the others
  bool may_promise = true;
  std::string not_ready;  // see cluster::NodeView
  std::string unfit;
  bool clock_disputed = false;
  size_t moving = 0;  // partitions of this node that another one should own
  admin::Redundancy redundancy;
  size_t lost = 0;       // partitions whose sessions this process has given up
  TimeMs silent_ms = 0;  // since the coordinator has answered
  std::string coordinator_error;
  bool state_missing = false;  // see cluster::CoordinatorView
  std::vector<std::string> needed_nodes;
};

// What joining needs of the rest of the process.
struct JoinPorts {
  cluster::VersionKeeper* versions = nullptr;
  cluster::PrepareStore prepare_store;
  // What an operator has to do before the node can join; an empty text: nothing any more.
  std::function<void(const std::string&)> on_waiting;
};

class Clustering final : public cluster::VersionPeers {
 public:
  // Wakes the main thread of a node that has to begin anew. Not SIGTERM, which has to end the
  // process.
  static constexpr int kDeposedSignal = SIGUSR2;

  static bool Wanted(const config::Config& config) {
    return config.cluster_peers.size() > 1 || config.coordinator() != nullptr;
  }

  Clustering(const config::Config& config, JoinPorts ports, Logger* log)
      : config_(config),
        ports_(std::move(ports)),
        log_(log),
        grpc_log_(log),
        certificates_(log),
        outbox_(config.data_dir, log) {}
  ~Clustering() override { Stop(); }

  // Before the stores are opened. Cancelled: one of the signals came while it waited.
  absl::Status Join(const sigset_t& signals, shard::BrokerOptions* options);
  // After Join().
  ClusterCertificates& certificates() { return certificates_; }
  // For BrokerPorts.
  void OnDeposed() { coordinator_->OnDeposed(); }
  // Who answers what operators of other nodes ask. Before Connect().
  void AnswerWith(admin::Handler answer) { net_options_.answer = std::move(answer); }
  // Before and after the broker starts.
  void Connect(shard::Broker* broker, std::function<cluster::DiskHealth()> disk);
  absl::Status Start();
  // See node_drain.h.
  void Drain(const sigset_t& signals, TimeMs signalled_at);
  // After the broker.
  void Stop();

  // --- for operators: clustering_admin.cc. Any thread, after Start(); Tick() the main thread's.

  // How the node stands: with its partitions, on the way out, or out.
  enum class Phase : uint8_t { kMember, kDraining, kDrained, kLeaving, kAside };
  Phase phase() const;
  bool has_coordinator() const { return coordinator_ != nullptr; }
  Standing View() const;
  std::vector<shard::NodeNumber> Linked() const { return net_->Linked(); }
  bool AllLinked() const { return Linked().size() + 1 >= View().nodes.size(); }
  // Of a node that is no longer known: its number.
  std::string NameOf(uint32_t number) const;
  std::vector<cluster::LinkFigures> Links() const { return net_->Figures(); }
  // The node is out of the cluster: the process has to begin anew.
  bool MustBeginAnew() const { return must_begin_anew_; }

  // As admin::Peers has it.
  admin::PeerAnswers Ask(const admin::Request& request, const std::string& node) const;
  // Before the broker stops.
  void BeginStop() { net_->BeginStop(); }

  // The queues for which the other nodes would have no room if this node left.
  cluster::QueueExcess ExcessOfLeaving() const;
  absl::Status StartDrain();
  absl::Status StartLeave();
  absl::Status Forget(const std::string& node);
  absl::StatusOr<bool> RestoreState(bool lose_newer);
  absl::Status Recover(const admin::NewOwners& owners);
  std::vector<cluster::PeerVersions> Versions() const override;
  std::optional<uint32_t> Committed() const override;
  absl::Status Commit(uint32_t version) override;
  // About once a second. True: the process has to end, for the node has left.
  bool Tick();

 private:
  absl::Status JoinCoordinator(const sigset_t& signals, shard::BrokerOptions* options);
  void JoinFixed(shard::BrokerOptions* options);
  absl::Status FindStatefulSet();
  void GuardFormation(cluster::CoordinatorOptions* options);
  void TellNeededNodes();
  absl::Status AwaitOldPeers(const sigset_t& signals);
  void NoteWaiting(const std::string& text);
  std::vector<cluster::PeerVersions> VersionsOf(const std::vector<cluster::Member>& members) const;
  cluster::QueueLoad OwnQueues() const;
  cluster::CoordinatorEvents Events();
  void CarryOut(cluster::MembershipEffects effects);
  absl::Status Intend(cluster::Intent intent);

  const config::Config& config_;
  const JoinPorts ports_;
  Logger* const log_;
  const cluster::GrpcLog grpc_log_;
  ClusterCertificates certificates_;
  cluster::OutboxFeeder outbox_;
  std::string waiting_;  // as it was logged last
  cluster::PeerNetOptions net_options_;
  std::unique_ptr<cluster::Coordinator> coordinator_;  // null: a fixed list
  std::unique_ptr<cluster::PeerNet> net_;
  std::optional<cluster::StatefulSetAddress> statefulset_;
  std::unique_ptr<cluster::ScaleWatch> scale_;  // null without a StatefulSet
  cluster::NeededNodes needed_;
  TimeMs tell_needed_at_ = kNever;
  shard::Broker* broker_ = nullptr;
  std::function<cluster::DiskHealth()> disk_;
  std::atomic<bool> must_begin_anew_{false};
  std::atomic<bool> left_{false};
  std::vector<shard::PartitionRow> fixed_table_;
};

}  // namespace skein

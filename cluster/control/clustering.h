// The cluster's side of the process.
//
// Purpose: finds out who the other nodes are (a fixed list, or a coordinator), runs the links to
// them, and carries out what MembershipCore decides.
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
#include "broker/server/config/config.h"
#include "broker/shard/node/broker.h"
#include "cluster/control/cluster_admin.h"
#include "cluster/control/cluster_certificates.h"
#include "cluster/coordinator/coordinator.h"
#include "cluster/coordinator/formation_guard.h"
#include "cluster/coordinator/scale_watch.h"
#include "cluster/link/grpc_log.h"
#include "cluster/link/peer_net.h"
#include "cluster/transition/start_guard.h"
#include "cluster/upgrade/outbox_feeder.h"
#include "cluster/upgrade/state1_upgrade.h"
#include "cluster/version/version_keeper.h"

namespace skein::cluster {

// What Clustering needs of the rest of the process.
struct ClusteringPorts {
  using SetAside = std::function<absl::StatusOr<std::string>()>;

  std::string release;  // of this program
  VersionKeeper* versions = nullptr;
  StartGuard* guard = nullptr;
  PrepareStore prepare_store;
  // Returns the function for CoordinatorOptions::set_damaged_aside.
  std::function<absl::StatusOr<SetAside>()> find_damage;
  // An error while the data directory has messages that no other node could send. Any thread.
  std::function<absl::Status()> may_leave;
  // What an operator has to do before the node can join; an empty text: nothing any more.
  std::function<void(const std::string&)> on_waiting;
};

class Clustering final : public VersionPeers {
 public:
  // Wakes the main thread of a node that has to begin anew. Not SIGTERM, which has to end the
  // process.
  static constexpr int kDeposedSignal = SIGUSR2;

  static bool Wanted(const config::Config& config) {
    return config.cluster_peers.size() > 1 || config.coordinator() != nullptr;
  }

  Clustering(const config::Config& config, ClusteringPorts ports, Logger* log)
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
  void Connect(shard::Broker* broker, std::function<DiskHealth()> disk);
  absl::Status Start();
  // Runs a NodeDrain. A second signal, other than SIGHUP, ends it at once. signalled_at: by the
  // broker's clock.
  void Drain(const sigset_t& signals, TimeMs signalled_at);
  // Before the broker stops.
  void BeginStop() { net_->BeginStop(); }
  // After the broker.
  void Stop();

  // After Connect().
  ClusterAdmin* admin() const { return admin_.get(); }
  // The node is out of the cluster: the process has to begin anew.
  bool MustBeginAnew() const { return must_begin_anew_; }

  std::vector<PeerVersions> Versions() const override;
  std::optional<uint32_t> Committed() const override;
  absl::Status Commit(uint32_t version) override;
  // About once a second. True: the process has to end, for the node has left.
  bool Tick();

 private:
  absl::Status JoinCoordinator(const sigset_t& signals, shard::BrokerOptions* options);
  void JoinFixed(shard::BrokerOptions* options);
  absl::Status FindStatefulSet();
  void GuardFormation(CoordinatorOptions* options);
  absl::Status AwaitOldPeers(const sigset_t& signals);
  // See CoordinatorOptions::upgrade.
  absl::StatusOr<std::string> Upgrade(StateStore* store, TimeMs now) const;
  void NoteWaiting(const std::string& text);
  std::vector<PeerVersions> VersionsOf(const std::vector<Member>& members) const;
  CoordinatorEvents Events();
  void CarryOut(MembershipEffects effects);

  const config::Config& config_;
  const ClusteringPorts ports_;
  Logger* const log_;
  const GrpcLog grpc_log_;
  ClusterCertificates certificates_;
  OutboxFeeder outbox_;
  std::string waiting_;  // as it was logged last
  PeerNetOptions net_options_;
  std::unique_ptr<Coordinator> coordinator_;  // null: a fixed list
  std::unique_ptr<PeerNet> net_;
  std::optional<StatefulSetAddress> statefulset_;
  std::unique_ptr<ScaleWatch> scale_;  // null without a StatefulSet
  std::unique_ptr<ClusterAdmin> admin_;
  shard::Broker* broker_ = nullptr;
  std::function<DiskHealth()> disk_;
  std::atomic<bool> must_begin_anew_{false};
  std::atomic<bool> left_{false};
  std::vector<shard::PartitionRow> fixed_table_;
};

}  // namespace skein::cluster

// The node as the admin API sees it.
//
// Purpose: puts together what broker and cluster know. Owner and thread: made by the main thread
// before the broker, so that probes are answered while the node starts; the API's threads ask.
// Life: Attach() when there is a broker, Stopping() before there is none. Limits: a shard answers
// within kAnswerMs, or nobody waits for it. Errors: Unavailable while there is no broker.
#pragma once

#include <atomic>
#include <chrono>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/admin/backend/broker_source.h"
#include "broker/admin/backend/node_history.h"
#include "broker/admin/cluster/node.h"
#include "broker/admin/cluster/slow_disks.h"
#include "broker/admin/peers.h"
#include "broker/base/mutex.h"
#include "broker/connectors/control.h"
#include "broker/server/config/config.h"
#include "broker/shard/node/broker.h"
#include "cluster/control/cluster_admin.h"
#include "cluster/version/version_keeper.h"
#include "storage/rocksdb/store.h"

namespace skein {

class AdminNode final : public admin::Node, public admin::Peers, public admin::BrokerSource {
 public:
  static constexpr TimeMs kAnswerMs = 5'000;
  // An event loop that has not turned, or a disk that has not answered, for so long is stuck.
  static constexpr TimeMs kStuckMs = 30'000;
  // What main waits for the shards.
  static constexpr TimeMs kTickMs = 200;

  AdminNode(const config::Config& config, const connectors::Control* connectors)
      : config_(config), connectors_(connectors) {}

  absl::StatusOr<shard::Broker*> broker() override;
  absl::StatusOr<shard::Broker*> serving() override;

  // All run; cluster: null if the node is alone; store: null if nothing is written to disk.
  void Attach(shard::Broker* broker, cluster::ClusterAdmin* cluster, const storage::Store* store,
              cluster::VersionKeeper* versions);
  // Before Attach(): what an operator has to do before the node can start; empty: nothing.
  void SetWaiting(std::string text);
  void NoteReload(bool whole) { reload_refused_ = !whole; }
  // Main, about once a second: remembers the figures.
  void Tick();
  // It is not ready from now on, whatever the broker says.
  void Stopping();
  // See shard::CloseSockets. Does nothing unless the node serves.
  void CloseSockets(int64_t count, bool new_lap);

  const std::string& name() const override { return config_.node_id; }
  ops::Readiness Ready() override;
  absl::StatusOr<ops::NodeOverview> Overview(bool with_history) override;
  std::vector<ops::NodeFigures> Minutes() override { return history_.Minutes(); }
  ops::Texts WhyNotLive() override;
  ops::Texts WhyNotStarted() override;
  absl::StatusOr<ops::Cluster> Cluster() override;
  absl::StatusOr<std::vector<admin::PlacedPartition>> Table() override;
  absl::StatusOr<shard::inspect::RouteList> Routes(
      const shard::inspect::RouteQuery& query) override;
  absl::Status Drain() override;
  absl::Status Leave() override;
  absl::Status Forget(const std::string& node) override;
  absl::StatusOr<std::vector<ops::PartitionLog>> Logs() override;
  absl::StatusOr<size_t> CountUnserved() override;
  absl::StatusOr<bool> RestoreState(bool lose_newer) override;
  absl::Status Recover(const admin::NewOwners& owners) override;
  absl::StatusOr<bool> Finalize() override;
  admin::PeerAnswers Ask(const admin::Request& request, const std::string& node) override;

 private:
  struct Parts {
    shard::Broker* broker = nullptr;
    cluster::ClusterAdmin* cluster = nullptr;
    const storage::Store* store = nullptr;
    cluster::VersionKeeper* versions = nullptr;
    bool stopping = false;
    std::string waiting;
  };
  Parts parts();
  // All but what a census knows, and latencies.
  admin::NodeHistory::Sample Measure(const shard::Broker& broker, const ShardStats& totals) const;
  // The cluster, or why there is none that could be changed.
  absl::StatusOr<cluster::ClusterAdmin*> Changeable();

  const config::Config& config_;
  const connectors::Control* const connectors_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  admin::NodeHistory history_;
  admin::SyncTimes sync_times_;
  std::atomic<bool> reload_refused_{false};
  // Of the last census for history_; main's only.
  uint64_t queued_ = 0;
  TimeMs next_census_ = 0;
  Mutex mutex_;
  Parts parts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein

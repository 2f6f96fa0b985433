// Keeps a node from starting with settings that would strand sessions.
//
// Purpose: compares how the data directory was last used with node.id, cluster.peers and the
// coordinator of this start. A refusal leaves the directory as it is. If the operator accepts the
// loss, the store is first saved in <data_dir>/set-aside-<time>/. The sessions are read only if
// something has changed, or if the last use is not known. Owner and thread: main. Life: Check(),
// OnForeignDirectory() if the coordinator says so, and Record() once the store is open. Errors: a
// refusal has the numbers and the remedy. Source of the rules: docs/clustering.md.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/log.h"
#include "cluster/coordinator/node_file.h"
#include "cluster/transition/peers_file.h"
#include "cluster/transition/stranding.h"
#include "storage/rocksdb/store.h"

namespace skein::cluster {

class StartGuard {
 public:
  using StoreTask = std::function<absl::Status(storage::Store*)>;

  struct Options {
    std::string data_dir;  // empty: there is nothing to guard
    std::string node;
    std::vector<std::string> peers;  // the ids in cluster.peers
    bool has_coordinator = false;
    bool has_queues = false;     // connectors or declared queues are configured
    bool lose_sessions = false;  // cluster.lose_sessions
    uint32_t partitions = 0;
    TimeMs now = 0;  // milliseconds since 1970
    // Opens the store, runs the task, and closes the store.
    std::function<absl::Status(const StoreTask&)> with_store;
    Logger* log = nullptr;
  };

  explicit StartGuard(Options options);

  // Before the node joins its cluster.
  absl::Status Check();
  // Tells a refusal from an error of the store.
  static bool IsRefusal(const absl::Status& status) { return absl::IsAborted(status); }
  // After Check(); see CoordinatorOptions.
  bool ran_alone() const { return ran_alone_; }
  // The coordinator's cluster would use nothing of the directory; `why` has the cause and the
  // remedy. Returns OK if the loss is accepted, or if a single node has stored nothing. The node
  // can then join with an empty store.
  absl::Status OnForeignDirectory(const std::string& why);
  // Warns if cluster.lose_sessions is set, but this start has lost nothing.
  void WarnOfNeedlessConsent() const;
  // Records this start for the next one.
  absl::Status Record() const;

 private:
  absl::Status Load();
  absl::Status CheckWithCoordinator();
  absl::Status CheckNodeId();
  absl::Status CheckOwners();
  Owners FormerOwners() const;
  std::string Remedy() const;
  absl::StatusOr<Stranding> Count(Owners before, Owners after) const;
  absl::StatusOr<Stranding> CountAll() const;
  bool IsUnused() const;
  absl::Status GiveUp(const Stranding& stranding, const std::string& loss);
  void LogLoss(const std::string& loss, const std::string& saved_to);

  const Options options_;
  PeersFile next_;
  std::optional<PeersFile> last_;  // nullopt: there is none, or it is out of date
  NodeFile file_;
  ClusterState state_;  // from file_; without rows if that has none
  bool had_coordinator_ = false;
  bool ran_alone_ = false;
  bool lost_ = false;
};

}  // namespace skein::cluster

// The cluster version of one node.
//
// Purpose: decides when the version rises. A new installation starts at the newest version. Any
// other cluster is raised when an operator asks for it, by command or by setting, and all members
// support the version. Once the coordinator or one member has the higher version, every node
// follows. The data directory is raised first, so current() never allows a record that an older
// program would open. It does no I/O of its own. Thread: any, after Attach(); Tick() and Finalize()
// may wait for the coordinator. Errors: FailedPrecondition names the members that hold the version
// back.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/base/cluster_version.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"

namespace skein::cluster {

struct PeerVersions {
  std::string node;
  std::optional<NodeVersions> versions;  // none: there is no link to the node
};

// Returns OK if all peers are linked and support the version.
absl::Status CheckSupport(uint32_t version, const std::vector<PeerVersions>& peers);

// The port to the other members. Thread: any.
class VersionPeers {
 public:
  virtual ~VersionPeers() = default;

  // All other members, offline ones too.
  virtual std::vector<PeerVersions> Versions() const = 0;
  // The version that the coordinator has; none with a fixed list.
  virtual std::optional<uint32_t> Committed() const = 0;
  // Asks the coordinator, if there is one, to raise the version after its own CheckSupport().
  // Blocks.
  virtual absl::Status Commit(uint32_t version) = 0;
};

class VersionKeeper {
 public:
  struct Options {
    std::optional<uint32_t> stored;  // of the data directory; none: it is new, or not configured
    uint32_t setting = 0;            // cluster.version; 0: not set
    std::function<absl::Status(uint32_t)> raise_store;
    Logger* log = nullptr;
    uint32_t newest = kNewestClusterVersion;
  };
  explicit VersionKeeper(Options options);

  // The version with which a cluster starts if this node forms it.
  uint32_t initial() const;
  // Call it before the first Tick(). A node without peers does not call it.
  void Attach(VersionPeers* peers) { peers_ = peers; }

  // Once the store is open, and then about once a second. The first call raises a data directory
  // below kOldestClusterVersion.
  void Tick();
  // Raises the cluster to the newest version. Returns false if the cluster had that version
  // already.
  absl::StatusOr<bool> Finalize();

  // Records and frames up to this version may be used. Neither function blocks.
  uint32_t current() const { return current_; }
  NodeVersions versions() const { return {current_, options_.newest, new_}; }
  ClusterVersionStatus Status() const;

 private:
  std::vector<PeerVersions> Peers() const;
  std::optional<uint32_t> Committed() const;
  // The version that this node has to follow, and the one that it asks for.
  uint32_t Reached(const std::vector<PeerVersions>& peers) const;
  uint32_t Wanted(const std::vector<PeerVersions>& peers) const;
  absl::Status Raise(uint32_t version) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status Adopt(uint32_t version) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Report(const absl::Status& failure) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Options options_;
  VersionPeers* peers_ = nullptr;
  std::atomic<uint32_t> current_;
  std::atomic<bool> new_;  // NodeVersions::new_installation, until a peer is not new
  Mutex mutex_;            // one change at a time
  uint32_t stored_ ABSL_GUARDED_BY(mutex_);  // of the data directory; 0: none
  std::string reported_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::cluster

// The cluster version of one node.
//
// Purpose: decides when the version rises. A new installation starts at the newest; any other rises
// when an operator asks for it, by command or by setting, and all members support it. Once the
// coordinator or one member has the higher version, every node follows. The data directory is
// raised first, so current() never allows a record that an older program would open. It does no I/O
// of its own. Thread: any, after Attach(); Tick() and Finalize() may wait for the coordinator.
// Errors: FailedPrecondition names the members that hold the version back.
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
  std::optional<NodeVersions> versions;  // none: there is no link to it
};

// OK: all of them are linked and support the version.
absl::Status CheckSupport(uint32_t version, const std::vector<PeerVersions>& peers);

// The port to the other members. Thread: any.
class VersionPeers {
 public:
  virtual ~VersionPeers() = default;

  // All other members, offline ones too.
  virtual std::vector<PeerVersions> Versions() const = 0;
  // The version that the coordinator has; none with a fixed list.
  virtual std::optional<uint32_t> Committed() const = 0;
  // Has the coordinator, if there is one, raise it after a CheckSupport() of its own. Waits.
  virtual absl::Status Commit(uint32_t version) = 0;
};

class VersionKeeper {
 public:
  struct Options {
    std::optional<uint32_t> stored;  // of the data directory; none: it is new, or there is none
    uint32_t setting = 0;            // cluster.version; 0: not set
    std::function<absl::Status(uint32_t)> raise_store;
    Logger* log = nullptr;
  };
  explicit VersionKeeper(Options options);

  // Of a cluster that this node forms.
  uint32_t initial() const;
  // Before the first Tick(). Without it the node is alone.
  void Attach(VersionPeers* peers) { peers_ = peers; }

  // Once the store is open, and then about once a second.
  void Tick();
  // Rises to the newest version. False: it was there already.
  absl::StatusOr<bool> Finalize();

  // Records and frames up to this version may be used. Neither waits.
  uint32_t current() const { return current_; }
  NodeVersions versions() const { return {current_, kNewestClusterVersion, new_}; }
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
  std::atomic<bool> new_;  // see NodeVersions; it ends with the first peer that is not
  Mutex mutex_;            // one change at a time
  std::string reported_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::cluster

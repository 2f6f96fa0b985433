// This node's view of the cluster's state, and the way to change it.
//
// Purpose: keeps the newest state that the store or a peer has shown, on the disk before anybody
// sees it unless the disk is slow or full; changes it by compare-and-swap. Thread: confined, but
// for Cancel(); calls wait for the store. Limits: kTries writes a change. Errors: those of
// StateStore; FailedPrecondition: the store has another cluster; NotFound: it has lost the state,
// or has an older one.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <string>

#include "broker/base/log.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/node_file.h"
#include "cluster/coordinator/state_saver.h"
#include "cluster/coordinator/state_store.h"

namespace skein::cluster {

// For the id of a cluster.
std::string RandomId();

class SharedState {
 public:
  static constexpr int kTries = 50;
  using Edit = std::function<absl::Status(ClusterState*)>;
  using Admit = std::function<absl::Status(const ClusterState&)>;

  // cluster_version: of a cluster that this node forms.
  SharedState(std::unique_ptr<StateStore> store, std::string data_dir, uint32_t partitions,
              uint32_t cluster_version, Logger* log);

  StateStore* store() { return store_.get(); }

  // Reads the data directory's file.
  absl::Status Load();
  const NodeFile& file() const { return file_; }
  // Begins a life after the file's and the one that the cluster knows; file().Save() makes it last.
  void BeginLife(uint64_t known) { file_.life = std::max(file_.life, known) + 1; }
  const ClusterState& state() const { return state_; }
  const std::string& text() const { return file_.state; }
  // As the process before this one has written them.
  uint32_t evictions() const { return evictions_; }

  // From now on a state that cannot be saved in time is followed all the same. Needed by these:
  void SaveBehind() { saver_ = std::make_unique<StateSaver>(&log_); }
  DiskHealth disk() const { return saver_->Health(); }
  void ProbeDisk() { saver_->Probe(file_); }
  void SaveEvictions(uint32_t evictions) {
    file_.evictions = evictions;
    saver_->Save(file_);
  }

  // admit: may refuse the store's state before it is saved.
  absl::Status Read(const Admit& admit = {});
  // A text that a peer has sent; one that is not newer is ignored.
  absl::Status Adopt(std::string text);
  // Applies the edit, again if another node was faster; where it changes nothing, nothing is
  // written. The first edit forms the cluster.
  absl::Status Commit(const Edit& edit);
  // Writes the state to a store that has lost it.
  absl::Status Restore();
  // For a data directory that is a backup: where the store has nothing, forms the cluster again;
  // where another backup has done so, follows. now: milliseconds since 1970.
  absl::Status FormFromBackup(TimeMs now);
  // Ends the call under way, and all later ones. Any thread.
  void Cancel() { store_->Cancel(); }

 private:
  // known: the version before the read; a peer may bring a newer one while that lasts.
  absl::Status Check(const std::string& text, uint64_t known) const;
  absl::Status Write(const std::string& seen, ClusterState next);

  const std::unique_ptr<StateStore> store_;
  const uint32_t partitions_;
  Logger& log_;
  NodeFile file_;
  ClusterState state_;
  uint32_t evictions_ = 0;
  std::unique_ptr<StateSaver> saver_;  // null: saves are waited for
};

}  // namespace skein::cluster

// What a node of a cluster knows of itself and of the others when it starts.
//
// Purpose: <data_dir>/cluster has the name of the data directory, how often a process has been
// started on it, and the newest state of the cluster. In a backup the file is cluster.backup: what
// is restored belongs to the cluster, but is a data directory of its own. Thread: confined. Errors:
// Load() and Save() say which file, and why.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "broker/shard/replication/row.h"

namespace skein::cluster {

// Part of each error that refuses a data directory.
inline constexpr const char* kKeepDirectory =
    "Keep the data directory: it may hold the only copy of sessions.";

// FailedPrecondition: the cluster at the coordinator would use nothing of the data directory.
absl::Status ForeignDirectoryError(const std::string& why);
bool IsForeignDirectory(const absl::Status& status);

struct NodeFile {
  std::string data_dir;
  replication::StoreId store = 0;  // 0: the directory is new
  uint64_t life = 0;
  std::string state;      // empty: it has not belonged to a cluster
  bool restored = false;  // this is the first start on a backup
  bool has_data = false;  // a store was there before this start
  // Of a directory of cluster state 1, whose file has nothing else: the cluster's id. See
  // cluster/upgrade/state1.h.
  std::string state1_id;
  // How often in a row the node was evicted or stepped aside; written only for the next process.
  uint32_t evictions = 0;
  replication::StoreId written_by = 0;  // `store` as it was loaded; of a backup, its original

  // The directory may be missing. FailedPrecondition: the file is damaged.
  absl::Status Load();
  // All of it or nothing, whatever happens meanwhile.
  absl::Status Save() const;
  // Undoes the first Save(), as far as the disk allows.
  void Remove() const;
  // The directory belongs to no cluster any more. The file, if any, goes to that copy of the store.
  absl::Status MoveToBackup(const std::string& folder) const;
  // The error for a node that has joined with another data directory since it used this one.
  absl::Status Superseded(const std::string& node) const;
};

}  // namespace skein::cluster

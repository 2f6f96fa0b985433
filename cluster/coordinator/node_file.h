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
#include "broker/replication/row.h"

namespace skein::cluster {

struct NodeFile {
  std::string data_dir;
  replication::StoreId store = 0;  // 0: the directory is new
  uint64_t life = 0;
  std::string state;      // empty: it has not belonged to a cluster
  bool restored = false;  // this is the first start on a backup

  // The directory may be missing. FailedPrecondition: it is of a version that this one does not
  // know.
  absl::Status Load();
  // All of it or nothing, whatever happens meanwhile.
  absl::Status Save() const;
};

}  // namespace skein::cluster

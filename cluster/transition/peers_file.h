// The list of nodes with which a data directory last ran without a coordinator.
//
// Purpose: <data_dir>/peers lets a start see that the list has changed. Backups do not have the
// file, and neither have directories below cluster version 4. Thread: a value. Errors: they name
// the file.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace skein::cluster {

struct PeersFile {
  std::string node;                // empty for a single node, whose id decides nothing
  std::vector<std::string> peers;  // sorted ids, with `node`; empty for a single node
  // The version of the state in <data_dir>/cluster at that time, or 0. Another version there shows
  // that the node has had a coordinator since, so that this file is out of date.
  uint64_t state_version = 0;

  bool operator==(const PeersFile&) const = default;

  // Returns nullopt if there is no file. FailedPrecondition: it is damaged.
  static absl::StatusOr<std::optional<PeersFile>> Load(const std::string& data_dir);
  absl::Status Save(const std::string& data_dir) const;
};

}  // namespace skein::cluster

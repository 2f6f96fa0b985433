// A data directory in which damage was found, and how its node starts anew.
//
// Purpose: copies are compared by the ends of their logs, not by content, so a damaged or repaired
// store must not go on as an in-sync copy. The file DAMAGED says that it is one; the node sets such
// a store aside when other nodes have all of its partitions. Nothing is deleted. Thread: any; no
// process may have the store open while it is set aside. Errors: they name the file.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace skein::storage {

// Does what it can: the disk may be the cause.
void MarkDamaged(const std::string& data_dir);
bool IsMarkedDamaged(const std::string& data_dir);
// Marks a data directory that belongs to a cluster, whatever this process is configured for. A
// repair must not begin unless this has succeeded.
absl::Status MarkBeforeRepair(const std::string& data_dir);

// Moves the store into a new folder damaged-N of the data directory, and returns its path.
absl::StatusOr<std::string> SetDamagedAside(const std::string& data_dir);
// Finishes what a crash has interrupted of that. Before anything else reads the directory.
absl::Status FinishSettingAside(const std::string& data_dir);

}  // namespace skein::storage

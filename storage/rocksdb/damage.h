// A data directory in which damage was found, and how its node starts anew.
//
// Purpose: copies are compared by the ends of their logs, not by content, so a damaged or repaired
// store must not go on as an in-sync copy. The file DAMAGED marks a damaged store. The node sets
// such a store aside when other nodes have all of its partitions. Nothing is deleted. Thread: any;
// no process may have the store open while it is set aside. Errors: they name the file.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "broker/base/types.h"

namespace skein::storage {

// Best effort: the write may fail, since the disk may be the cause of the damage.
void MarkDamaged(const std::string& data_dir);
bool IsMarkedDamaged(const std::string& data_dir);
// Marks a data directory that belongs to a cluster, whatever this process is configured for. A
// repair must not begin unless this has succeeded.
absl::Status MarkBeforeRepair(const std::string& data_dir);

// Moves the store into a new folder damaged-N of the data directory, and returns its path.
absl::StatusOr<std::string> SetDamagedAside(const std::string& data_dir);
// The same for a sound store, into set-aside-<now>. now: milliseconds since 1970.
absl::StatusOr<std::string> SetStoreAside(const std::string& data_dir, TimeMs now);
// Completes either of them if a crash has interrupted it. Call it before anything else reads
// the directory.
absl::Status FinishSettingAside(const std::string& data_dir);

}  // namespace skein::storage

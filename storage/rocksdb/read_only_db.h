// Opens the RocksDB database of a data directory without changing it.
//
// Purpose: for Database::OpenForInspection(). While a broker uses the directory, the database is
// opened as a secondary instance. Thread: any. Errors: DataLoss names the database.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "rocksdb/db.h"

namespace skein::storage {

// Writes to the result stay in memory (OverlayDb). handles: gets those of kFamilyNames.
absl::StatusOr<std::unique_ptr<rocksdb::DB>> OpenReadOnlyDb(
    rocksdb::Env* env, const std::string& data_dir,
    std::vector<rocksdb::ColumnFamilyHandle*>* handles);

}  // namespace skein::storage

// Snapshots of partitions that are stored beside the copies which they are to replace.
//
// Purpose: the parts of a snapshot wait in the family "default" until the last one has come. The
// batch with that one deletes the old copy; then the parts are *installed*, a few at a time, so
// that other commits go on. A crash before that batch leaves the old copy, and one after it the
// snapshot, which the next start installs. Owner: the committer. Thread: confined to its owner's.
// Limits: one snapshot a partition that is coming, and one that is whole. Errors: a failing read
// ends the process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "broker/replication/logs.h"

namespace rocksdb {
class WriteBatch;
}

namespace skein::storage {

class Database;

class StagedSnapshots {
 public:
  static constexpr size_t kInstallBytes = size_t{2} << 20;  // of one batch

  // Before the state is read: installs the snapshots that are whole, and deletes the others.
  static absl::Status Recover(Database* database);

  explicit StagedSnapshots(Database* database) : database_(*database) {}

  // The first part ends a snapshot that was coming. The last one deletes the partition's keys.
  void Add(const replication::StatePart& part, rocksdb::WriteBatch* batch);
  // Deletes all that is staged of the partition.
  void Drop(session::PartitionId partition, rocksdb::WriteBatch* batch);

  bool installing() const { return !whole_.empty(); }
  struct Installed {
    session::PartitionId partition = 0;
    std::vector<std::shared_ptr<const void>> payloads;  // holds those that it names
  };
  // Needs installing(), and all earlier batches written. Returns a snapshot that this batch ends.
  std::optional<Installed> InstallSome(rocksdb::WriteBatch* batch);

 private:
  struct Snapshot {
    std::deque<uint64_t> parts;  // by their numbers
    std::vector<std::shared_ptr<const void>> payloads;
  };
  using Snapshots = std::map<session::PartitionId, Snapshot>;

  absl::Status Load();
  void Delete(session::PartitionId partition, Snapshots* from, rocksdb::WriteBatch* batch);

  Database& database_;
  Snapshots coming_;
  Snapshots whole_;
  uint64_t last_number_ = 0;
};

}  // namespace skein::storage

// Snapshots of partitions that are stored beside the copies which they are to replace.
//
// Purpose: the parts of a snapshot wait in the family "default" until the last one has come. The
// batch with the last part deletes the old copy. Then the parts are *installed*, a few at a time,
// so that other commits go on. A crash before that batch leaves the old copy. A crash after it
// leaves the complete snapshot, which the next start installs. Owner: the committer. Thread:
// confined to its owner's. Limits: one incoming and one complete snapshot for each partition.
// Errors: a failing read ends the process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "broker/shard/replication/logs.h"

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

  // Stages one part. A first part discards the partition's incomplete snapshot, if any. The last
  // part deletes the partition's keys.
  void Add(const replication::StatePart& part, rocksdb::WriteBatch* batch);
  // Deletes all that is staged of the partition.
  void Drop(session::PartitionId partition, rocksdb::WriteBatch* batch);

  bool installing() const { return !whole_.empty(); }
  struct Installed {
    session::PartitionId partition = 0;
    std::vector<std::shared_ptr<const void>> payloads;  // holds on the snapshot's payloads
  };
  // Needs installing(), and all earlier batches written. Returns the snapshot if this batch
  // completes its installation.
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

// What replication::Kept is on the disk.
//
// Purpose: one entry a partition, beside the logs, written in the batch of the frames that it
// allows. Thread: any; plain functions. Errors: what cannot be read is damage.
#pragma once

#include "absl/status/statusor.h"
#include "broker/session/store.h"
#include "broker/shard/replication/replica.h"

namespace rocksdb {
class WriteBatch;
}

namespace skein::storage {

class Database;

void WriteKept(Database* database, session::PartitionId partition, const replication::Kept& kept,
               rocksdb::WriteBatch* batch);
// NotFound: nobody else has ever had the partition's log.
absl::StatusOr<replication::Kept> ReadKept(Database* database, session::PartitionId partition);
// For a store that leaves its cluster, whose epochs and copies mean nothing in another one.
absl::Status ForgetAllKept(Database* database);

}  // namespace skein::storage

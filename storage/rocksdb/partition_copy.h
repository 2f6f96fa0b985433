// A partition's state as bytes, and back.
//
// Purpose: what a node needs that lacks the beginning of a partition's log: all keys of the
// partition as of one moment, in parts. They are what a crash would leave then, so the frames after
// the position that they name can follow. Thread: any; plain functions over the database. Limits: a
// part names about kPartPayloadBytes of large payloads at most. Errors: a
// failing read ends the process, with advice.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "broker/base/large_payload.h"
#include "broker/shard/replication/logs.h"

namespace rocksdb {
class Snapshot;
class WriteBatch;
}  // namespace rocksdb

namespace skein::storage {

class Database;

inline constexpr size_t kPartPayloadBytes = size_t{32} << 20;

replication::StatePart ReadStatePart(Database* database, const rocksdb::Snapshot* snapshot,
                                     const replication::StateRead& request);

replication::StoredFrames ReadStoredFrames(Database* database,
                                           const replication::FramesRead& request);

// The large payloads that the part names, each once.
std::vector<PayloadId> PayloadsOf(const replication::StatePart& part);
// Appends the deletes of all that there is of the partition.
void DeletePartition(Database* database, session::PartitionId partition,
                     rocksdb::WriteBatch* batch);
// Appends what it says. The first one deletes all that there is of the partition.
void WriteStatePart(Database* database, const replication::StatePart& part,
                    rocksdb::WriteBatch* batch);

}  // namespace skein::storage

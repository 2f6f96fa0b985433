// Finds the messages of one topic in a stream.
//
// Purpose: each message of a stream has a key without a value in the family "state". The keys are
// sorted by topic within segments of kSegment sequences. So a topic costs one seek a segment, and
// retention deletes whole segments by range. Thread: any. Limits: a key outlives its message until
// the whole segment is gone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/session/store.h"
#include "storage/rocksdb/interval_set.h"

namespace rocksdb {
class Snapshot;
class WriteBatch;
}  // namespace rocksdb

namespace skein::storage {

class Database;

inline constexpr uint64_t kSegment = 65'536;

void AddToIndex(Database* database, const session::SessionKey& stream, std::string_view topic,
                uint64_t sequence, rocksdb::WriteBatch* batch);
void RemoveFromIndex(Database* database, const session::SessionKey& stream, std::string_view topic,
                     uint64_t sequence, rocksdb::WriteBatch* batch);

// Deletes the segments that end within `gone`.
void TrimIndex(Database* database, const session::SessionKey& stream, const Interval& gone,
               rocksdb::WriteBatch* batch);

// Returns the first `most` sequences of `part` that may match the request's filter, in the
// request's direction. `part` must lie within one segment.
absl::StatusOr<std::vector<uint64_t>> SelectByIndex(Database* database,
                                                    const rocksdb::Snapshot* snapshot,
                                                    const session::QueueRead& request,
                                                    const Interval& part, size_t most);

}  // namespace skein::storage

// Removes erased data from the files.
//
// Purpose: a deletion only hides data, which stays in the logs until a checkpoint, and in the
// tables until a compaction. Each erasure writes the catalog's entry kErasure. That reaches every
// node, also one that was offline or no longer has the partition. The node then makes a checkpoint
// and rewrites all files (docs/adr/0079). A key in the family "default" keeps this duty through a
// restart. Owner: the committer. Thread: confined to its owner's. Errors: a failing read aborts the
// process.
#pragma once

#include <cstdint>

#include "storage/rocksdb/scrub_schedule.h"

namespace rocksdb {
class WriteBatch;
}  // namespace rocksdb

namespace skein::storage {

namespace v1 {
class Record;
}  // namespace v1

class Checkpointer;
class Database;

class Scrubber {
 public:
  // Both outlive it.
  Scrubber(Database* database, Checkpointer* checkpointer);

  // For each record of the node's own entries. `batch` is the one that writes it.
  void OnNodeRecord(const v1::Record& record, rocksdb::WriteBatch* batch);
  // Once a second. sweeping: entries of ended sessions are still to be deleted.
  void Tick(bool sweeping, rocksdb::WriteBatch* batch);

 private:
  void Store(rocksdb::WriteBatch* batch) const;

  Database& database_;
  Checkpointer& checkpointer_;
  ScrubSchedule schedule_;
  uint64_t revision_ = 0;  // of the last erasure; a table that is replaced brings it again
  TimeMs began_ = kNever;  // the pass that is under way
};

}  // namespace skein::storage

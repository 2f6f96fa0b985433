// A database whose iterators never mistake a failed read for the end of the data.
//
// Purpose: after such a read an iterator is not valid and status() has the error, whatever RocksDB
// makes of it, and no later seek clears that. The iterator shows no key that follows the failed
// read. Owner: Database. Thread: as the database's. Limits: the database has to read through
// watched_fs.h. An iterator with kBlockCacheTier ignores range deletions, so it is only for a
// family that has none.
#pragma once

#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/version.h>

namespace skein::storage {

// What DB::Open() and its relatives fill in. RocksDB 11 has only the first form.
#if ROCKSDB_MAJOR >= 10
using OpenedDb = std::unique_ptr<rocksdb::DB>;
#else
using OpenedDb = rocksdb::DB*;
#endif

// Takes *opened, which is not null.
std::unique_ptr<rocksdb::DB> MakeCheckedDb(OpenedDb* opened);

}  // namespace skein::storage

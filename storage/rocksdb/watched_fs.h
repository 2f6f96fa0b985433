// The database's tables, with every read of them watched.
//
// Purpose: all reads of iterators, point lookups and compactions pass through here. So this is
// where a read that hangs is seen (ReadsUnderWay), and one that fails (ReadErrorScope). Owner:
// Database. Thread: any.
#pragma once

#include <chrono>
#include <list>
#include <memory>

#include <rocksdb/file_system.h>
#include <rocksdb/version.h>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"

namespace skein::storage {

// Before 8.6 an iterator that cannot read a block may leave out the rest of that level, and go on
// with OK (RocksDB's pull requests 11782 to 11786). With those versions the checksums are checked
// here, too.
inline constexpr bool kIteratorsLoseErrors = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 806;

class ReadsUnderWay {
 public:
  using Starts = std::list<std::chrono::steady_clock::time_point>;

  // One read, for as long as the object lives.
  class Read {
   public:
    explicit Read(ReadsUnderWay* reads);
    ~Read();
    Read(const Read&) = delete;
    Read& operator=(const Read&) = delete;

   private:
    ReadsUnderWay& reads_;
    Starts::iterator start_;
  };

  // Returns the age of the oldest read under way, or 0 if there is none.
  TimeMs oldest_ms() const;

 private:
  mutable Mutex mutex_;
  Starts starts_ ABSL_GUARDED_BY(mutex_);  // the oldest first
};

// While the scope lives, this thread's first failure to open or read a table is stored in *error. A
// scope is meant for the moves of an iterator, which reads one block at a time. Scopes do not nest.
class ReadErrorScope {
 public:
  explicit ReadErrorScope(rocksdb::Status* error);
  ~ReadErrorScope();
  ReadErrorScope(const ReadErrorScope&) = delete;
  ReadErrorScope& operator=(const ReadErrorScope&) = delete;
};

// `reads` must outlive the returned file system.
std::shared_ptr<rocksdb::FileSystem> MakeWatchedFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& real, ReadsUnderWay* reads);

}  // namespace skein::storage

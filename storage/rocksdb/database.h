// The RocksDB database of one node.
//
// Purpose: opens <data_dir>/db with the options that the promises need, once the directory has been
// locked, its format checked and a torn tail of the write-ahead log cut back; closes it cleanly.
// Owner: Store. Thread: Open() and the destructor on one thread; db() and family() on any. Limits:
// the memory that the options name. Errors: Open() names the directory and what to do; writing is
// the callers' and a failure there is final (Fatal() in fatal.h).
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "broker/base/log.h"
#include "rocksdb/db.h"
#include "rocksdb/file_system.h"
#include "storage/rocksdb/data_dir.h"
#include "storage/rocksdb/insert_hints.h"
#include "storage/rocksdb/payload_cache.h"
#include "storage/rocksdb/watched_fs.h"

namespace skein::storage {

class DiskSpace;

// The column families, docs/internals/formats.md.
enum class Family : uint8_t { kDefault, kLog, kState, kQueue, kBodies, kRetained };
inline constexpr size_t kFamilies = 6;
inline constexpr std::array<const char*, kFamilies> kFamilyNames = {
    "default", "log", "state", "queue", "bodies", "retained"};

struct DatabaseOptions {
  std::string data_dir;
  uint32_t partitions = 256;
  uint64_t block_cache_bytes = 64u << 20;
  uint64_t write_buffer_bytes = 64u << 20;
  // Free bytes of the disk below which new durable work is refused; at least what follows from the
  // write buffers.
  uint64_t reserve_bytes = 0;
  int max_open_files = 1024;
  // Give up what cannot be kept (`skeinmqd --repair`) rather than refuse to open.
  bool repair = false;
  // Null: the default one.
  std::shared_ptr<rocksdb::FileSystem> file_system;
  Logger* log = nullptr;
  // Counts how often writing was slowed or stopped; outlives the database. Null: nobody asks.
  std::atomic<uint64_t>* write_stalls = nullptr;
};

class Database {
 public:
  static absl::StatusOr<std::unique_ptr<Database>> Open(const DatabaseOptions& options);
  // Opens what is there for reading, also while a broker uses it; then it shows what that broker
  // had written a moment ago. What is written to it stays in memory (OverlayDb). Takes no lock.
  static absl::StatusOr<std::unique_ptr<Database>> OpenForInspection(const std::string& data_dir);
  // Flushes and closes. What was written without the write-ahead log is kept, too.
  ~Database();
  Database(const Database&) = delete;

  // Its iterators report every read that fails (checked_db.h).
  rocksdb::DB* db() { return db_.get(); }
  // The same as db()->Write(), but faster for frames that extend their partitions' logs.
  rocksdb::Status WriteLog(const rocksdb::WriteOptions& options, rocksdb::WriteBatch* batch) {
    return hints_->Write(db_.get(), options, batch);
  }
  rocksdb::ColumnFamilyHandle* family(Family family) {
    return families_[static_cast<size_t>(family)];
  }
  std::vector<rocksdb::ColumnFamilyHandle*> all_families() const {
    return {families_.begin(), families_.end()};
  }
  uint32_t partitions() const { return partitions_; }
  // Bytes in memory: blocks read, and what was written and is not in files yet. Any thread.
  uint64_t memory() const;
  const ReadsUnderWay& reads() const { return reads_; }

  // End the process, with advice to the operator, unless reading succeeded and a row is sound.
  void CheckRead(const rocksdb::Status& status, std::string_view doing) const;
  void CheckRow(bool sound, std::string_view row) const;
  // Fatal(); damage is noted for the next start, see damage.h.
  [[noreturn]] void Fail(std::string_view doing, std::string_view why) const;

  DiskSpace* disk() const { return disk_.get(); }
  Logger* log() const { return log_; }  // null: there is none
  PayloadCache* payload_cache() const { return payload_cache_.get(); }
  // See RaiseFormat() in data_dir.h. Any thread.
  absl::Status RaiseFormat(uint32_t version);
  // On a small disk less than was asked for.
  uint64_t write_buffer_bytes() const { return write_buffer_bytes_; }
  // The most that the batch of a checkpoint takes now, besides memory(). Any thread.
  uint64_t checkpoint_memory() const { return checkpoint_memory_; }
  void set_checkpoint_memory(uint64_t bytes) { checkpoint_memory_ = bytes; }

  // Gives back, in the background, the room of what was deleted. By itself the database does so
  // only while more is written.
  void Compact();
  // The same for the large payloads, however few files they are in. Needs !compacting().
  void CompactPayloads();
  // Flushes and rewrites all files in the background, so that none has what was deleted before.
  // Needs !compacting().
  void Rewrite();
  bool compacting() const;

  // Closes as a crash would: nothing is flushed. For tests.
  void Abandon() { flush_at_end_ = false; }

 private:
  Database();

  std::unique_ptr<DataDir> dir_;
  std::unique_ptr<DiskSpace> disk_;
  const std::unique_ptr<PayloadCache> payload_cache_ = std::make_unique<PayloadCache>();
  Mutex raising_;
  uint64_t write_buffer_bytes_ = 0;
  std::atomic<uint64_t> checkpoint_memory_{0};
  std::shared_ptr<rocksdb::Logger> info_log_;
  ReadsUnderWay reads_;
  std::unique_ptr<rocksdb::Env> env_;
  std::shared_ptr<rocksdb::Cache> cache_;  // null: there is none
  std::shared_ptr<rocksdb::WriteBufferManager> write_buffers_;
  const std::shared_ptr<InsertHints> hints_ = std::make_shared<InsertHints>();
  std::unique_ptr<rocksdb::DB> db_;
  std::array<rocksdb::ColumnFamilyHandle*, kFamilies> families_{};
  uint32_t partitions_ = 0;
  Logger* log_ = nullptr;
  bool flush_at_end_ = true;
  std::future<void> compaction_;
};

}  // namespace skein::storage

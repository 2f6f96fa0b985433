#include "storage/rocksdb/database.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "rocksdb/cache.h"
#include "rocksdb/filter_policy.h"
#include "rocksdb/listener.h"
#include "rocksdb/table.h"
#include "rocksdb/write_buffer_manager.h"
#include "storage/rocksdb/checked_db.h"
#include "storage/rocksdb/damage.h"
#include "storage/rocksdb/disk_space.h"
#include "storage/rocksdb/fatal.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/patient_fs.h"
#include "storage/rocksdb/read_only_db.h"
#include "storage/rocksdb/rocks_log.h"
#include "storage/rocksdb/staged_snapshots.h"
#include "storage/rocksdb/wal_check.h"

#if __has_include("rocksdb/advanced_cache.h")  // it has class Cache from RocksDB 8 on
#include "rocksdb/advanced_cache.h"
#endif

namespace skein::storage {
namespace {

// What follows from work that was taken has to fit into the disk's reserve. In write buffers, with
// the options below: a compaction of the first level writes 13 at most (20 files of a third, and as
// much that they are merged with), others write less; the log has 1 or 2, and a flush writes 1.
constexpr uint64_t kReserveBuffers = 16;

// Any of the database's threads.
class StallCounter final : public rocksdb::EventListener {
 public:
  explicit StallCounter(std::atomic<uint64_t>* stalls) : stalls_(*stalls) {}

  void OnStallConditionsChanged(const rocksdb::WriteStallInfo& info) override {
    if (info.condition.prev == rocksdb::WriteStallCondition::kNormal) ++stalls_;
  }

 private:
  std::atomic<uint64_t>& stalls_;
};

// RocksDB leaves the blocks of a deleted file in the cache until others need the room. Queues are
// replaced all the time, so a database of 5 MiB would fill any cache with blocks that cannot be
// read again. Only a database that fits into the base level is pruned: a larger one has compressed
// files, whose blocks take more room in the cache. Any of the database's threads.
class CachePruner final : public rocksdb::EventListener {
 public:
  CachePruner(std::shared_ptr<rocksdb::Cache> cache, uint64_t base_level_bytes)
      : cache_(std::move(cache)), base_level_bytes_(base_level_bytes) {}

  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) override {
    uint64_t files = 0;
    if (db->GetAggregatedIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &files) &&
        files < std::min<uint64_t>(cache_->GetUsage(), base_level_bytes_)) {
      cache_->EraseUnRefEntries();
    }
  }

 private:
  const std::shared_ptr<rocksdb::Cache> cache_;
  const uint64_t base_level_bytes_;
};

rocksdb::DBOptions MakeDbOptions(const DatabaseOptions& options, rocksdb::Env* env) {
  rocksdb::DBOptions db;
  db.env = env;
  db.create_missing_column_families = true;
  // One flush of all families is one consistent cut, also of what has no write-ahead log.
  db.atomic_flush = true;
  // The log's tail has been judged by CheckWal(): whatever is wrong in it now is an error.
  db.wal_recovery_mode = rocksdb::WALRecoveryMode::kAbsoluteConsistency;
  db.recycle_log_file_num = 0;
  // Small buffers mean a small disk. There the room that files reserve ahead would be missed, and
  // versions of RocksDB differ in how much that is.
  db.allow_fallocate = options.write_buffer_bytes >= (8u << 20);
  db.wal_compression = rocksdb::kNoCompression;
  db.allow_concurrent_memtable_write = false;  // there is one writer
  // A failed fsync is never tried again: the pages may be gone.
  db.max_bgerror_resume_count = 0;
  db.avoid_flush_during_shutdown = true;  // ~Database() flushes, or has been told not to
  db.max_total_wal_size = 4 * options.write_buffer_bytes;
  db.max_open_files = options.max_open_files;
  db.max_background_jobs = 2;
  // The manifest grows with each flush until it is rewritten, by default at 1 GiB.
  db.max_manifest_file_size = 8u << 20;
  db.max_log_file_size = 4u << 20;
  db.keep_log_file_num = 2;
  db.stats_dump_period_sec = 0;
  db.bytes_per_sync = 1u << 20;
  if (options.write_stalls != nullptr)
    db.listeners.push_back(std::make_shared<StallCounter>(options.write_stalls));
  return db;
}

rocksdb::ColumnFamilyOptions MakeFamilyOptions(const DatabaseOptions& options,
                                               const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions family;
  family.write_buffer_size = options.write_buffer_bytes;
  family.max_write_buffer_number = 4;
  family.level0_slowdown_writes_trigger = 16;
  family.level0_stop_writes_trigger = 20;
  family.max_bytes_for_level_base = 2 * options.write_buffer_bytes;
  family.target_file_size_base = options.write_buffer_bytes / 2;
  family.max_compaction_bytes = 8 * options.write_buffer_bytes;
  family.level_compaction_dynamic_level_bytes = true;
  family.compression_per_level = {rocksdb::kNoCompression, rocksdb::kNoCompression,
                                  rocksdb::kLZ4Compression};
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.no_block_cache = cache == nullptr;
  table.block_size = 16u << 10;
  table.cache_index_and_filter_blocks = cache != nullptr;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  // Not the library's defaults, which change: RocksDB 7.8 has to read what any build writes
  // (docs/internals/formats.md), and table_format.h knows only these.
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
  table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinarySearch;
  family.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return family;
}

rocksdb::CompactRangeOptions ThoroughCompaction() {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  // Else a file with a value and a file with its deletion are only moved.
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  return options;
}

// Something that was there is gone or unreadable.
bool IsDamage(const rocksdb::Status& status) {
  return status.IsCorruption() || status.IsPathNotFound();
}

absl::Status Explain(const rocksdb::Status& status, const std::string& path, bool repaired) {
  if (IsDamage(status)) {
    std::error_code error;
    const bool mendable = !repaired && std::filesystem::exists(path, error);
    return absl::DataLossError(absl::StrCat("the database ", path,
                                            " is damaged: ", status.ToString(),
                                            DamageAdvice(mendable ? "db/lost/" : "")));
  }
  return absl::UnavailableError(
      absl::StrCat("cannot open the database ", path, ": ", status.ToString()));
}

// RocksDB and its families, opened or being opened.
class Opening {
 public:
  Opening(rocksdb::DBOptions options, const rocksdb::ColumnFamilyOptions& family,
          std::shared_ptr<InsertHints> hints, std::string path)
      : options_(std::move(options)), path_(std::move(path)) {
    for (const char* name : kFamilyNames)
      families_.emplace_back(name, family);
    families_[static_cast<size_t>(Family::kLog)]
        .options.memtable_insert_with_hint_prefix_extractor = std::move(hints);
  }

  rocksdb::Status Open() {
    if (rocksdb::Status looked = Look(); !looked.ok()) return looked;
    OpenedDb db = nullptr;
    rocksdb::Status opened = rocksdb::DB::Open(options_, path_, families_, &handles_, &db);
    if (opened.ok()) db_ = MakeCheckedDb(&db);
    return opened;
  }

  // Tables whose ends are sound are opened without a look at what is between.
  rocksdb::Status ReadAll() {
    rocksdb::Status read = db_->VerifyChecksum();
    if (read.ok()) return read;
    for (rocksdb::ColumnFamilyHandle* handle : handles_)
      db_->DestroyColumnFamilyHandle(handle);
    handles_.clear();
    db_.reset();
    return read;
  }

  // Makes a database of the tables that can be read; moves the others to the folder `lost` in it.
  rocksdb::Status Repair() { return rocksdb::RepairDB(path_, options_, families_); }

  std::unique_ptr<rocksdb::DB> TakeDb() { return std::move(db_); }
  const std::vector<rocksdb::ColumnFamilyHandle*>& handles() const { return handles_; }

 private:
  // Where CURRENT is missing RocksDB would make a new database and delete the tables of the old
  // one.
  rocksdb::Status Look() {
    std::vector<std::string> names;
    rocksdb::Status listed = options_.env->GetChildren(path_, &names);
    if (listed.IsNotFound()) return rocksdb::Status::Corruption("the folder is missing");
    if (!listed.ok()) return listed;
    options_.create_if_missing = std::find(names.begin(), names.end(), "CURRENT") == names.end();
    if (!options_.create_if_missing)
      return CheckManifest(options_.env->GetFileSystem().get(), path_);
    for (const std::string& name : names) {
      if (name.ends_with(".sst") || name.ends_with(".log"))
        return rocksdb::Status::Corruption("the file CURRENT is missing");
    }
    return listed;
  }

  rocksdb::DBOptions options_;
  const std::string path_;
  std::vector<rocksdb::ColumnFamilyDescriptor> families_;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
};

// Opens what is sound. A repair reads everything first, and gives up the tables that are damaged.
rocksdb::Status OpenOrRepair(const std::string& path, bool repair, Logger* log, Opening* opening) {
  rocksdb::Status opened = opening->Open();
  if (!repair) return opened;
  if (opened.ok()) opened = opening->ReadAll();
  if (!IsDamage(opened)) return opened;
  if (log != nullptr) {
    log->Log(LogLevel::kWarn, "store.repairing",
             {{"error", opened.ToString()}, {"saved_to", absl::StrCat(path, "/lost")}});
  }
  opened = opening->Repair();
  return opened.ok() ? opening->Open() : opened;
}

}  // namespace

Database::Database() = default;

absl::StatusOr<std::unique_ptr<Database>> Database::Open(const DatabaseOptions& wanted) {
  DatabaseOptions options = wanted;
  std::unique_ptr<Database> database(new Database);
  database->partitions_ = options.partitions;
  database->log_ = options.log;
  ASSIGN_OR_RETURN(database->dir_, DataDir::Open(options.data_dir, options.partitions));
  if (options.repair) RETURN_IF_ERROR(MarkBeforeRepair(options.data_dir));
  database->disk_ = std::make_unique<DiskSpace>(
      DiskSpace::ProbeOf(options.data_dir),
      std::max(options.reserve_bytes, kReserveBuffers * options.write_buffer_bytes), options.log);
  DiskSpace* const disk = database->disk_.get();
  disk->Check();
  options.write_buffer_bytes =
      std::min(options.write_buffer_bytes, disk->total_bytes() / 10 / kReserveBuffers);
  database->write_buffer_bytes_ = options.write_buffer_bytes;
  if (options.file_system == nullptr) options.file_system = rocksdb::FileSystem::Default();
  database->env_ = rocksdb::NewCompositeEnv(MakeWatchedFileSystem(
      MakePatientFileSystem(options.file_system, disk, options.log), &database->reads_));
  rocksdb::Env* const env = database->env_.get();

  const std::string path = database->dir_->db_path();
  ASSIGN_OR_RETURN(auto wal,
                   CheckWal(env->GetFileSystem().get(), path, options.data_dir, options.repair));
  if (wal.dropped_bytes > 0 && options.log != nullptr) {
    options.log->Log(LogLevel::kWarn, "store.tail_cut",
                     {{"file", wal.file},
                      {"kept_bytes", wal.kept_bytes},
                      {"dropped_bytes", wal.dropped_bytes},
                      {"saved_to", wal.saved_to}});
  }

  rocksdb::DBOptions db_options = MakeDbOptions(options, env);
  if (options.log != nullptr) {
    database->info_log_ = MakeRocksLog(options.log);
    db_options.info_log = database->info_log_;
  }
  database->write_buffers_ =
      std::make_shared<rocksdb::WriteBufferManager>(options.write_buffer_bytes);
  db_options.write_buffer_manager = database->write_buffers_;
  if (options.block_cache_bytes > 0)
    database->cache_ = rocksdb::NewLRUCache(options.block_cache_bytes);
  const rocksdb::ColumnFamilyOptions family_options = MakeFamilyOptions(options, database->cache_);
  if (database->cache_ != nullptr) {
    db_options.listeners.push_back(
        std::make_shared<CachePruner>(database->cache_, family_options.max_bytes_for_level_base));
  }
  Opening opening(db_options, family_options, database->hints_, path);
  const rocksdb::Status opened = OpenOrRepair(path, options.repair, options.log, &opening);
  if (!opened.ok()) return Explain(opened, path, options.repair);
  database->db_ = opening.TakeDb();
  std::copy(opening.handles().begin(), opening.handles().end(), database->families_.begin());
  return database;
}

absl::StatusOr<std::unique_ptr<Database>> Database::OpenForInspection(const std::string& data_dir) {
  ASSIGN_OR_RETURN(const Format format, ReadFormat(data_dir));
  if (format.version > kFormatVersion) {
    return absl::FailedPreconditionError(absl::StrCat(data_dir, " has format ", format.version,
                                                      ", this program reads up to ", kFormatVersion,
                                                      ": use the newer one"));
  }
  std::unique_ptr<Database> database(new Database);
  database->env_ = rocksdb::NewCompositeEnv(
      MakeWatchedFileSystem(rocksdb::FileSystem::Default(), &database->reads_));
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  ASSIGN_OR_RETURN(database->db_, OpenReadOnlyDb(database->env_.get(), data_dir, &handles));
  database->partitions_ = format.partitions;
  database->flush_at_end_ = false;
  std::copy(handles.begin(), handles.end(), database->families_.begin());
  RETURN_IF_ERROR(StagedSnapshots::Recover(database.get()));
  return database;
}

uint64_t Database::memory() const {
  return write_buffers_->memory_usage() + (cache_ == nullptr ? 0 : cache_->GetUsage());
}

void Database::CheckRead(const rocksdb::Status& status, std::string_view doing) const {
  if (!status.ok()) Fail(doing, status.ToString());
}

void Database::Fail(std::string_view doing, std::string_view why) const {
  if (dir_ != nullptr && !ReadAdvice(why).empty()) MarkDamaged(dir_->path());
  Fatal(log_, doing, why);
}

void Database::CheckRow(bool sound, std::string_view row) const {
  if (!sound) Fail(absl::StrCat("reading ", std::string(row)), "DATA_LOSS: it is damaged");
}

absl::Status Database::RaiseFormat(uint32_t version) {
  const MutexLock lock(raising_);
  return storage::RaiseFormat(dir_->path(), version);
}

void Database::Compact() {
  for (rocksdb::ColumnFamilyHandle* family : families_)
    db_->SuggestCompactRange(family, nullptr, nullptr);
}

// A failure here is RocksDB's background error: the next write reports it.
void Database::CompactPayloads() {
  compaction_ = std::async(std::launch::async, [this] {
    const Key first = BodyKey(kNoPartition, 0);
    const rocksdb::Slice begin = AsSlice(first);
    db_->CompactRange(ThoroughCompaction(), family(Family::kBodies), &begin, nullptr);
  });
}

void Database::Rewrite() {
  compaction_ = std::async(std::launch::async, [this] {
    db_->Flush(rocksdb::FlushOptions(), all_families());  // it ends the write-ahead log's files
    for (rocksdb::ColumnFamilyHandle* family : families_) {
      // If all files are in the first level, the first compaction may only move them.
      rocksdb::ColumnFamilyMetaData files;
      db_->GetColumnFamilyMetaData(family, &files);
      if (files.file_count == files.levels.front().files.size())
        db_->CompactRange(ThoroughCompaction(), family, nullptr, nullptr);
      db_->CompactRange(ThoroughCompaction(), family, nullptr, nullptr);
    }
  });
}

bool Database::compacting() const {
  return compaction_.valid() &&
         compaction_.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

Database::~Database() {
  if (db_ == nullptr) return;
  if (compaction_.valid()) {
    db_->DisableManualCompaction();
    compaction_.wait();
  }
  if (flush_at_end_) db_->Flush(rocksdb::FlushOptions(), all_families());
  for (rocksdb::ColumnFamilyHandle* family : families_)
    db_->DestroyColumnFamilyHandle(family);
  if (flush_at_end_) db_->Close();
}

}  // namespace skein::storage

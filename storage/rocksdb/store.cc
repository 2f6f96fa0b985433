#include "storage/rocksdb/store.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/base/status.h"
#include "rocksdb/transaction_log.h"
#include "storage/rocksdb/checkpointer.h"
#include "storage/rocksdb/disk_space.h"
#include "storage/rocksdb/partition_states.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/replay.h"
#include "storage/rocksdb/retained_store.h"
#include "storage/rocksdb/session_store.h"
#include "storage/rocksdb/shard_link.h"
#include "storage/rocksdb/shared_logs.h"
#include "storage/rocksdb/staged_snapshots.h"
#include "storage/rocksdb/state_reader.h"

namespace skein::storage {

absl::StatusOr<std::unique_ptr<Store>> Store::Open(const StoreOptions& options) {
  std::unique_ptr<Store> store(new Store(options));
  RETURN_IF_ERROR(store->Load());
  RETURN_IF_ERROR(store->Replay());
  store->Start();
  return store;
}

Store::Store(const StoreOptions& options) : options_(options), logger_(options.database.log) {
  for (ShardId shard = 0; shard < options.shards; ++shard)
    links_.push_back(std::make_unique<ShardLink>());
}

Store::~Store() {
  Stop();
}

absl::Status Store::Load() {
  DatabaseOptions options = options_.database;
  options.write_stalls = &stats_.write_stalls;
  ASSIGN_OR_RETURN(database_, Database::Open(options));
  RETURN_IF_ERROR(StagedSnapshots::Recover(database_.get()));
  if (options.repair) RETURN_IF_ERROR(ForgetLostPayloads(database_.get()));
  ASSIGN_OR_RETURN(retained_, RocksRetainedStore::Create(database_.get(), options_.limits));
  states_ = std::make_unique<PartitionStates>(database_.get(), database_->partitions());
  shared_ = std::make_unique<SharedLogs>(database_->partitions());
  const uint64_t checkpoint_bytes =
      std::min(options_.checkpoint_bytes, database_->write_buffer_bytes() / 3);
  checkpointer_ = std::make_unique<Checkpointer>(database_.get(), states_.get(), shared_.get(),
                                                 checkpoint_bytes, &stats_);
  return states_->Load();
}

absl::Status Store::Replay() {
  const auto before = std::chrono::steady_clock::now();
  ReplayOptions options;
  if (options_.database.repair) options.repair_to = options_.database.data_dir;
  options.logger = logger_;
  options.shared = options_.shared;
  ASSIGN_OR_RETURN(const auto report, ReplayLogs(database_.get(), states_.get(),
                                                 checkpointer_.get(), shared_.get(), options));
  const auto took = std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now() - before);
  stats_.replayed_frames = report.frames;
  if (logger_ != nullptr) {
    logger_->Log(
        LogLevel::kInfo, "store.replayed",
        {{"frames", report.frames}, {"bytes", report.bytes}, {"milliseconds", took.count()}});
  }
  return absl::OkStatus();
}

void Store::Start() {
  reader_ = std::make_unique<StateReader>(
      StateReader::Parts{database_.get(), states_.get(), shared_.get(), &links_, &stats_});
  Committer::Parts parts;
  parts.database = database_.get();
  parts.states = states_.get();
  parts.shared = shared_.get();
  parts.retained = retained_.get();
  parts.checkpointer = checkpointer_.get();
  parts.reader = reader_.get();
  backups_ = std::make_unique<BackupDesk>(database_.get(), options_.database.data_dir, logger_,
                                          [this] { committer_->Wake(); });
  parts.backups = backups_.get();
  parts.links = &links_;
  parts.stats = &stats_;
  parts.logger = logger_;
  committer_ = std::make_unique<Committer>(parts, options_.durability);
  database_->disk()->set_patient(true);
  committer_->Start();
}

std::unique_ptr<session::SessionStore> Store::MakeSessionStore(ShardId shard,
                                                               std::function<void()> wake) {
  links_[shard]->set_wake(std::move(wake));
  return MakeRocksSessionStore(committer_.get(), shard);
}

StoreFigures Store::Figures() const {
  using Properties = rocksdb::DB::Properties;
  StoreFigures figures;
  rocksdb::DB* const db = database_->db();
  const auto sum = [db](const std::string& property) {
    uint64_t value = 0;
    db->GetAggregatedIntProperty(property, &value);
    return value;
  };
  figures.compaction_pending_bytes = sum(Properties::kEstimatePendingCompactionBytes);
  figures.database_bytes = sum(Properties::kTotalSstFilesSize);
  uint64_t stopped = 0;
  db->GetIntProperty(Properties::kIsWriteStopped, &stopped);
  figures.write_stopped = stopped != 0 || database_->disk()->full();
  rocksdb::VectorLogPtr logs;
  if (db->GetSortedWalFiles(logs).ok()) {
    for (const auto& log : logs)
      figures.wal_bytes += log->SizeFileBytes();
  }
  figures.disk_free_bytes = database_->disk()->free_bytes();
  figures.disk_size_bytes = database_->disk()->total_bytes();
  return figures;
}

TimeMs Store::Busy() const {
  if (database_->disk()->waiting()) return 0;
  const TimeMs reading = database_->reads().oldest_ms();
  const int64_t since = stats_.committing_since.value();
  if (since == 0) return reading;
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::max<TimeMs>(
      reading, std::chrono::duration_cast<std::chrono::milliseconds>(now).count() - since);
}

shard::RetainedStore* Store::retained() {
  return retained_.get();
}

void Store::Stop() {
  if (committer_ == nullptr) return;
  database_->disk()->set_patient(false);
  committer_->Stop();
  committer_.reset();
  reader_.reset();
  checkpointer_.reset();
  shared_.reset();
  states_.reset();
  retained_.reset();
  database_.reset();
}

}  // namespace skein::storage

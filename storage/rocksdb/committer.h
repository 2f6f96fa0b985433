// The thread that makes records durable.
//
// Purpose: takes what all shards have handed over, writes it as frames of the partitions' logs in
// one batch with one fsync, and tells the shards; then applies the frames to the state. What comes
// meanwhile is the next commit, so a busy disk makes larger commits, not more of them.
// Owner: Store. Thread: HandedOver() and staging() on any thread; the rest of the work on its own.
// Life: Start() once the logs are replayed, Stop() writes what was handed over and makes a
// checkpoint. Errors: a failing write aborts the process; a retry would make a promise a lie.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <rocksdb/write_batch.h>

#include "broker/base/log.h"
#include "broker/base/types.h"
#include "broker/session/store.h"
#include "storage/rocksdb/checkpointer.h"
#include "storage/rocksdb/frame_builder.h"
#include "storage/rocksdb/partition_states.h"
#include "storage/rocksdb/scrubber.h"
#include "storage/rocksdb/signal.h"
#include "storage/rocksdb/staged_snapshots.h"
#include "storage/rocksdb/staging.h"

namespace skein::storage {

class BackupDesk;
class Database;
class RocksRetainedStore;
class ShardLink;
class SharedLogs;
class StateReader;
struct StoreStats;

// What a durable record has survived.
enum class Durability : uint8_t {
  kFsync,   // a power cut
  kOs,      // the end of the process; the operating system writes it when it likes
  kMemory,  // nothing but a clean stop
};

class Committer {
 public:
  struct Parts {  // all outlive it
    Database* database = nullptr;
    PartitionStates* states = nullptr;
    SharedLogs* shared = nullptr;
    RocksRetainedStore* retained = nullptr;
    Checkpointer* checkpointer = nullptr;
    StateReader* reader = nullptr;
    BackupDesk* backups = nullptr;
    std::vector<std::unique_ptr<ShardLink>>* links = nullptr;
    StoreStats* stats = nullptr;
    Logger* logger = nullptr;
  };
  Committer(const Parts& parts, Durability durability);
  ~Committer();

  const Parts& parts() const { return parts_; }
  void Start();
  void Stop();

  Durability durability() const { return durability_; }
  Staging* staging() { return &staging_; }
  // Somebody has asked for a backup or for sessions.
  void Wake() { signal_.Raise(); }
  // The shard has handed over its records up to `last`.
  void HandedOver(ShardId shard, session::Lsn last);

 private:
  using Clock = std::chrono::steady_clock;

  void Run();
  void PauseForBackup();
  // Afterwards the database's files have every commit, as they would after a crash.
  void FlushUnlogged();
  // Store::Busy() counts from now. Call it after each sync: many of them are no hung disk.
  void NoteBusy();
  bool CommitOnce();
  void Build();
  void Take(const KeptNote& note);
  void Take(const replication::LogFrame& frame);
  void Take(const replication::StatePart& part);
  void Take(const LargePayloadPtr& payload);
  void SetAside(session::PartitionId partition);
  void InstallSome();
  // Null: the record has no payload that is stored apart.
  replication::PayloadHold StorePayloadOf(const StagedRecord& staged);
  replication::PayloadHold StorePayload(const LargePayloadPtr& payload);
  void BuildBatch();
  // What is being written goes to who keeps copies of it meanwhile.
  void HandOut();
  void WriteLog();
  void PublishDurable();
  void ApplyFrames();
  void ApplyComplete();
  void LoadReplaced();
  void Release();
  bool StateIsDue() const;
  void WriteState();
  void WriteStateBatch();
  void TellReader(bool wants_snapshot);
  bool Housekeep();
  void EverySecond();
  void FreePayloads();

  const Parts parts_;
  const Durability durability_;
  Staging staging_;
  Signal signal_;
  std::atomic<bool> stop_{false};
  std::thread thread_;

  // Of the thread.
  std::vector<StagedBatch> taken_;
  FrameBuilder builder_;
  std::vector<PartitionStates::Position> written_;  // by partition: the last frame in its log
  struct WrittenFrame {
    PartitionStates::Position at;
    size_t bytes = 0;  // 0: others have it, too, and it waits in SharedLogs
  };
  std::vector<WrittenFrame> frames_;              // of this commit, as builder_.frames()
  std::vector<replication::Written> handed_out_;  // by shard
  std::vector<session::PartitionId> replaced_;    // in this commit, as a whole
  // By partition: the payloads of the parts of a snapshot that is not whole yet.
  std::map<session::PartitionId, std::vector<std::shared_ptr<const void>>> learned_;
  StagedSnapshots staged_;
  Scrubber scrubber_;
  bool sweeping_ = false;                             // the sweeper has more to do
  std::vector<PartitionStates::Position> set_aside_;  // written_ as the last SetAside() saved it
  bool payload_awaited_ = false;  // this commit has one that a shard has asked another node for
  rocksdb::WriteBatch log_batch_;
  rocksdb::WriteBatch state_batch_;    // of frames that were applied; not written yet
  rocksdb::WriteBatch sorted_batch_;   // empty but in WriteState()
  std::vector<session::Lsn> applied_;  // by shard: the last record that state_batch_ covers
  bool state_waits_ = false;           // state_batch_ and applied_ are not written and told yet
  size_t logged_bytes_ = 0;            // since the state was written
  std::string value_;
  uint64_t records_ = 0;
  Clock::time_point next_second_{};
  int quiet_seconds_ = 0;      // since the last commit
  uint64_t commits_seen_ = 0;  // a second ago
  uint64_t seconds_ = 0;
  std::future<void> backup_;  // is being written
};

}  // namespace skein::storage

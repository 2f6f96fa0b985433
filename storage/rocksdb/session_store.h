// A shard's end of the store on disk.
//
// Purpose: the ports broker/session/store.h, broker/replication/logs.h and payloads.h over the
// committer and the reader. Thread: confined to its shard. Life: made by Store, which outlives it.
// What was not committed when it goes is forgotten, as after a crash.
#pragma once

#include <vector>

#include "broker/base/types.h"
#include "broker/replication/payloads.h"
#include "broker/session/store.h"
#include "storage/rocksdb/staged_record.h"

namespace skein::storage {

class Committer;
class Database;
class PayloadStore;
class ShardLink;
class SharedLogs;
class StateReader;
struct StoreStats;

class RocksSessionStore final : public session::SessionStore,
                                public replication::Logs,
                                public replication::Payloads {
 public:
  // What it is part of.
  struct Parts {
    Committer* committer = nullptr;
    StateReader* reader = nullptr;
    const Database* database = nullptr;
    PayloadStore* payloads = nullptr;
    ShardLink* link = nullptr;
    SharedLogs* shared = nullptr;
    StoreStats* stats = nullptr;
    uint32_t partitions = 0;
    ShardId shard = 0;
  };
  explicit RocksSessionStore(const Parts& parts) : parts_(parts) {}

  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body) override;
  session::Lsn AppendRetained(const mqtt::MessagePtr& message) override;
  bool Cancel(session::Lsn lsn) override;
  void CountSpared() override { ++cancelled_; }
  void Commit() override;
  bool waits_for_disk() const override;
  session::Lsn durable() const override;
  bool full() const override;
  bool shares_payloads() const override;
  void ReadQueue(const session::QueueRead& request) override;
  void TakePages(std::vector<session::QueuePage>* pages) override;
  void ReadSessions(const session::SessionRead& request) override;
  void TakeSessions(std::vector<session::SessionPage>* pages) override;
  void ReadEntries(const session::EntryRead& request) override;
  void TakeEntries(std::vector<session::EntryPage>* pages) override;
  replication::Logs* logs() override { return this; }

  replication::FoundLog Find(session::PartitionId partition) override;
  void TakeWritten(std::vector<replication::Written>* written) override;
  void SetComplete(session::PartitionId partition, uint64_t sequence) override;
  void SetDurable(session::Lsn lsn) override;
  session::Lsn Keep(session::PartitionId partition, const replication::Kept& kept) override;
  session::Lsn Append(const replication::LogFrame& frame) override;
  bool Fits(const replication::LogFrame& frame) const override;
  void ReadState(const replication::StateRead& request) override;
  void TakeState(std::vector<replication::StatePart>* parts) override;
  void KeepFrames(session::PartitionId partition, bool keep) override;
  void ReadFrames(const replication::FramesRead& request) override;
  void TakeFrames(std::vector<replication::StoredFrames>* answers) override;
  session::Lsn WriteState(const replication::StatePart& part) override;
  bool IsInstalling(session::PartitionId partition) override;
  replication::Payloads* payloads() override { return this; }

  replication::PayloadHolds Hold(const replication::LogFrame& frame) override;
  replication::PayloadHolds Hold(const replication::StatePart& part) override;
  std::shared_ptr<const void> HoldAll(session::PartitionId partition) override;
  session::Lsn Store(LargePayloadPtr payload) override;
  void Read(const replication::PayloadRead& request) override;
  void TakeRead(std::vector<replication::PayloadRead>* answers) override;

 private:
  session::Lsn Add(LogChange change);

  const Parts parts_;
  StagedBatch open_;
  uint64_t cancelled_ = 0;  // not yet in the figures
};

}  // namespace skein::storage

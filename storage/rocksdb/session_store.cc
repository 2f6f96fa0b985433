#include "storage/rocksdb/session_store.h"

#include <utility>

#include "broker/base/check.h"
#include "storage/rocksdb/committer.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/disk_space.h"
#include "storage/rocksdb/partition_copy.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/shard_link.h"
#include "storage/rocksdb/shared_logs.h"
#include "storage/rocksdb/state_reader.h"
#include "storage/rocksdb/store_stats.h"

namespace skein::storage {
namespace {

class RocksSessionStore final : public session::SessionStore,
                                public replication::Logs,
                                public replication::Payloads {
 public:
  RocksSessionStore(Committer* committer, ShardId shard)
      : committer_(*committer),
        parts_(committer->parts()),
        link_(*(*parts_.links)[shard]),
        shard_(shard) {}

  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body) override {
    if (key.number == 0) [[unlikely]] {
      SKEIN_CHECK(std::holds_alternative<session::PutEntry>(body) ||
                  std::holds_alternative<session::EraseEntry>(body));
      SKEIN_CHECK(key.partition < parts_.database->partitions() ||
                  key.partition == session::kNodeEntries);
    } else {
      SKEIN_CHECK(key.partition < parts_.database->partitions());
    }
    const session::Lsn lsn = open_.next();
    open_.records.push_back({key, Stage(body)});
    return lsn;
  }

  session::Lsn AppendRetained(const mqtt::MessagePtr& message) override {
    const session::Lsn lsn = open_.next();
    open_.records.push_back({{}, RetainedChange{message}});
    return lsn;
  }

  session::Lsn Skip() override {
    const session::Lsn lsn = open_.next();
    open_.records.push_back({{}, Cancelled()});
    return lsn;
  }

  bool Cancel(session::Lsn lsn) override {
    if (lsn >= open_.first) {
      SKEIN_CHECK(lsn < open_.next());
      mqtt::MessagePtr message;
      CancelIn(&open_, lsn, &message);
    } else if (!committer_.staging()->Cancel(shard_, lsn)) {
      return false;
    }
    ++cancelled_;
    return true;
  }

  void CountSpared() override { ++cancelled_; }

  void Commit() override {
    if (cancelled_ > 0)
      StoreStats::Add(&parts_.stats->records_cancelled, std::exchange(cancelled_, 0));
    if (open_.records.empty()) return;
    const session::Lsn last = open_.next() - 1;
    committer_.staging()->HandOver(shard_, &open_);
    committer_.HandedOver(shard_, last);
  }

  bool waits_for_disk() const override { return committer_.durability() != Durability::kMemory; }

  session::Lsn durable() const override { return link_.durable(); }

  bool full() const override { return parts_.database->disk()->full(); }

  bool shares_payloads() const override { return true; }

  void ReadQueue(const session::QueueRead& request) override {
    parts_.reader->Ask(shard_, request);
    if (request.after > link_.applied()) committer_.Wake();
  }

  void TakePages(std::vector<session::QueuePage>* pages) override { link_.queue_pages.Take(pages); }

  void ReadSessions(const session::SessionRead& request) override {
    parts_.reader->Ask(shard_, request);
    committer_.Wake();
  }

  void TakeSessions(std::vector<session::SessionPage>* pages) override {
    link_.session_pages.Take(pages);
  }

  void ReadEntries(const session::EntryRead& request) override {
    parts_.reader->Ask(shard_, request);
    committer_.Wake();
  }

  void TakeEntries(std::vector<session::EntryPage>* pages) override {
    link_.entry_pages.Take(pages);
  }

  // --- logs that other nodes have, too ---

  replication::Logs* logs() override { return this; }

  replication::FoundLog Find(session::PartitionId partition) override {
    link_.share();
    return parts_.shared->TakeFound(partition);
  }

  void TakeWritten(std::vector<replication::Written>* written) override {
    link_.written.Take(written);
  }

  void SetComplete(session::PartitionId partition, uint64_t sequence) override {
    parts_.shared->SetComplete(partition, sequence);
  }

  void SetDurable(session::Lsn lsn) override {
    link_.set_complete(lsn);
    if (parts_.reader->waiting()) committer_.Wake();
  }

  session::Lsn Keep(session::PartitionId partition, const replication::Kept& kept) override {
    return Add(KeptNote{partition, kept});
  }

  session::Lsn Append(const replication::LogFrame& frame) override { return Add(frame); }

  bool Fits(const replication::LogFrame& frame) const override {
    FrameView view;
    return frame.bytes != nullptr && OpenFrame(*frame.bytes, frame.before, &view).ok() &&
           view.chain == frame.chain && view.complete != kAllComplete;
  }

  void ReadState(const replication::StateRead& request) override {
    parts_.reader->Ask(shard_, request);
    committer_.Wake();
  }

  void TakeState(std::vector<replication::StatePart>* parts) override {
    link_.state_parts.Take(parts);
  }

  void KeepFrames(session::PartitionId partition, bool keep) override {
    parts_.shared->SetKeepsFrames(partition, keep);
  }

  void ReadFrames(const replication::FramesRead& request) override {
    parts_.reader->Ask(shard_, request);
  }

  void TakeFrames(std::vector<replication::StoredFrames>* answers) override {
    link_.frames.Take(answers);
  }

  session::Lsn WriteState(const replication::StatePart& part) override { return Add(part); }

  bool IsInstalling(session::PartitionId partition) override {
    return parts_.shared->installing(partition);
  }

  // --- large payloads of such logs ---

  replication::Payloads* payloads() override { return this; }

  replication::PayloadHolds Hold(const replication::LogFrame& frame) override {
    return parts_.states->payloads()->HoldAllOf(*frame.bytes);
  }

  replication::PayloadHolds Hold(const replication::StatePart& part) override {
    replication::PayloadHolds holds;
    for (const PayloadId& id : PayloadsOf(part))
      holds.push_back(parts_.states->payloads()->Hold(id));
    return holds;
  }

  std::shared_ptr<const void> HoldAll(session::PartitionId partition) override {
    return parts_.states->payloads()->HoldReleased(partition);
  }

  session::Lsn Store(LargePayloadPtr payload) override { return Add(std::move(payload)); }

  void Read(const replication::PayloadRead& request) override {
    parts_.reader->Ask(shard_, request);
  }

  void TakeRead(std::vector<replication::PayloadRead>* answers) override {
    link_.payloads.Take(answers);
  }

 private:
  session::Lsn Add(LogChange change) {
    const session::Lsn lsn = open_.next();
    open_.records.push_back({{}, std::make_unique<LogChange>(std::move(change))});
    return lsn;
  }

  Committer& committer_;
  const Committer::Parts parts_;
  ShardLink& link_;
  const ShardId shard_;
  StagedBatch open_;
  uint64_t cancelled_ = 0;  // not yet in the figures
};

}  // namespace

std::unique_ptr<session::SessionStore> MakeRocksSessionStore(Committer* committer, ShardId shard) {
  return std::make_unique<RocksSessionStore>(committer, shard);
}

}  // namespace skein::storage

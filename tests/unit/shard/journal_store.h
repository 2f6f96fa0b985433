// A session store that crashes as a disk does.
//
// Purpose: keeps partitions' logs as storage/rocksdb does, so that a crash takes away exactly what
// was not written, and a page shows what follows from the rest. What it hands out as bytes names
// records in this process, and is padded to the size of their payloads: the simulator sends them
// from node to node. Thread: confined to the test.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/session/store.h"
#include "broker/shard/replication/logs.h"
#include "broker/shard/topology/partition_set.h"
#include "storage/memory/session_store.h"
#include "tests/unit/shard/journal_payloads.h"

namespace skein::shard {

class JournalStore final : public session::SessionStore, public replication::Logs {
 public:
  // names_payloads: see JournalPayloads.
  explicit JournalStore(bool names_payloads = false);
  ~JournalStore() override;

  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body) override;
  session::Lsn Skip() override {
    open_.push_back(nullptr);
    return ++last_;
  }
  session::Lsn AppendRetained(const mqtt::MessagePtr& message) override;
  bool Cancel(session::Lsn lsn) override;
  bool full() const override { return full_; }
  bool shares_payloads() const override { return true; }
  void ReadQueue(const session::QueueRead& request) override { queue_reads_.push_back(request); }
  void TakePages(std::vector<session::QueuePage>* pages) override;
  void ReadSessions(const session::SessionRead& request) override {
    session_reads_.push_back(request);
  }
  void TakeSessions(std::vector<session::SessionPage>* pages) override;
  void ReadEntries(const session::EntryRead& request) override { entry_reads_.push_back(request); }
  void TakeEntries(std::vector<session::EntryPage>* pages) override;
  void Commit() override;
  bool waits_for_disk() const override { return true; }
  session::Lsn durable() const override { return durable_; }
  replication::Logs* logs() override { return this; }

  replication::Payloads* payloads() override { return payloads_.get(); }
  replication::FoundLog Find(session::PartitionId partition) override;
  void TakeWritten(std::vector<replication::Written>* written) override;
  void SetComplete(session::PartitionId partition, uint64_t sequence) override;
  void SetDurable(session::Lsn lsn) override { applied_lsn_ = lsn; }
  session::Lsn Keep(session::PartitionId partition, const replication::Kept& kept) override;
  session::Lsn Append(const replication::LogFrame& frame) override;
  bool Fits(const replication::LogFrame& frame) const override;
  void ReadState(const replication::StateRead& request) override;
  void TakeState(std::vector<replication::StatePart>* parts) override;
  void KeepFrames(session::PartitionId partition, bool keep) override;
  void ReadFrames(const replication::FramesRead& request) override {
    frame_reads_.push_back(request);
  }
  void TakeFrames(std::vector<replication::StoredFrames>* answers) override;
  session::Lsn WriteState(const replication::StatePart& part) override;
  bool IsInstalling(session::PartitionId partition) override;

  // The disk has written what was committed.
  void MakeDurable();
  // The same of all shards of a node.
  static void MakeDurable(const std::vector<JournalStore*>& stores);
  // Something is to come: a page, or what was appended becomes durable.
  bool busy() const {
    const auto due = [this](const auto& reads) {
      return !reads.empty() && ShowsAll(reads.front().after);
    };
    const bool snapshot = due(state_reads_) || !frame_reads_.empty();
    return due(queue_reads_) || due(session_reads_) || due(entry_reads_) || snapshot ||
           !written_.empty() || durable_ < last_ || (payloads_ != nullptr && payloads_->busy());
  }
  // 0: the disk does not have that frame.
  uint64_t ChainOnDisk(session::PartitionId partition, uint64_t sequence) {
    const Log& log = disk_[partition];
    return sequence < log.first || sequence > log.end() ? 0 : log.ChainAt(sequence);
  }
  // How many parts of snapshots it was asked to read.
  size_t snapshot_reads() const { return snapshot_reads_; }
  // Partitions whose copy was set aside.
  const PartitionSet& set_aside() const { return set_aside_; }
  // Partitions for which it has ever been given a hint queue.
  const PartitionSet& hinted() const { return hinted_; }
  // When the newest retained message or removal of the topic on the disk was written; 0: none was.
  TimeMs RetainedOnDisk(const std::string& topic) const {
    return retained_.contains(topic) ? retained_.at(topic)->received_at() : 0;
  }
  const std::map<std::string, mqtt::MessagePtr>& retained() const { return retained_; }
  // May change each record before it is stored; false: it is lost.
  std::function<bool(session::RecordBody* body)> on_record;
  void set_full(bool full) { full_ = full; }
  // From now on a crash takes what was last made durable as well.
  void lie() { lies_ = true; }
  // The process died: what was not durable never happened.
  void Crash();
  // The disk is gone; a new one is there, with nothing on it.
  void Lose();
  // After a crash: the partition's log is as long as it was, and has no records, as after a repair.
  void Damage(session::PartitionId partition);
  // A snapshot of the volume; after a crash the disk is put back to it.
  void Photograph() { safe_ = disk_; }
  void Revert();

 private:
  struct Record {
    session::SessionKey key;
    session::RecordBody body;
    std::string text;  // what the views in `body` look at
    std::string value;
    std::vector<uint32_t> ids;
  };
  using Records = std::vector<std::unique_ptr<Record>>;
  using State = storage::MemorySessionStore;
  struct Frame {
    uint64_t chain = 0;
    uint64_t complete = 0;
    std::shared_ptr<const Records> records;
    std::shared_ptr<const std::string> bytes;
  };
  struct Log {
    uint64_t first = 0;  // the frame after which it begins, and the state after that
    uint64_t first_chain = 0;
    std::shared_ptr<const State> base;
    std::vector<Frame> frames;
    replication::Kept kept;

    uint64_t end() const { return first + frames.size(); }
    uint64_t ChainAt(uint64_t sequence) const {
      return sequence == first ? first_chain : frames[sequence - first - 1].chain;
    }
  };
  using Disk = std::map<session::PartitionId, Log>;
  // The state of a partition that is being copied.
  struct Moment {
    std::shared_ptr<const State> state;
    uint64_t sequence = 0;
    uint64_t bytes_left = 0;
  };
  struct Names;
  static Names& NamesOfAll();

  static std::string NameOf(uint64_t number);
  // True: it is one, below `end`.
  static bool NumberIn(const std::string& bytes, size_t end, uint64_t* number);
  static uint64_t ChainOf(uint64_t name, uint64_t before);

  void Write(session::PartitionId partition, Records records, replication::Written* written);
  void OnDisk(std::function<void(Disk*)> change) { writes_.emplace_back(last_, std::move(change)); }
  // What of the partition's log may be applied, is.
  State& Apply(session::PartitionId partition);
  Moment MomentOf(session::PartitionId partition);
  bool ShowsAll(session::Lsn lsn) const { return lsn <= (shared_ ? applied_lsn_ : durable_); }

  std::unique_ptr<JournalPayloads> payloads_;  // null: none are named
  Disk disk_;
  Disk safe_;  // as of before the last write, if it lies; or of Photograph()
  std::deque<std::pair<session::Lsn, std::function<void(Disk*)>>> writes_;
  std::deque<std::unique_ptr<Record>> open_;  // since the last commit; null: none of a session
  std::vector<replication::Written> written_;
  session::Lsn last_ = {};
  session::Lsn committed_ = {};
  session::Lsn durable_ = {};
  PartitionSet set_aside_;
  PartitionSet hinted_;
  size_t snapshot_reads_ = 0;
  std::map<std::string, mqtt::MessagePtr> retained_;

  // Of the process:
  bool shared_ = false;  // somebody says what is complete
  session::Lsn applied_lsn_ = {};
  std::map<session::PartitionId, std::pair<uint64_t, uint64_t>> ends_;  // sequence, chain hash
  std::map<session::PartitionId, uint64_t> complete_;
  PartitionSet installing_;
  std::map<session::PartitionId, std::pair<uint64_t, std::unique_ptr<State>>> states_;
  std::deque<session::QueueRead> queue_reads_;
  std::deque<session::SessionRead> session_reads_;
  std::deque<session::EntryRead> entry_reads_;
  std::deque<replication::StateRead> state_reads_;
  std::vector<replication::FramesRead> frame_reads_;
  std::map<session::PartitionId, uint64_t> kept_behind_;  // older frames count as deleted
  Moment moment_;
  bool full_ = false;
  bool lies_ = false;
};

}  // namespace skein::shard

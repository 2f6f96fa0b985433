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

session::Lsn RocksSessionStore::Append(const session::SessionKey& key,
                                       const session::RecordBody& body) {
  if (key.number == 0) [[unlikely]] {
    SKEIN_CHECK(std::holds_alternative<session::PutEntry>(body) ||
                std::holds_alternative<session::EraseEntry>(body));
    SKEIN_CHECK(key.partition < parts_.partitions || key.partition == session::kNodeEntries);
  } else {
    SKEIN_CHECK(key.partition < parts_.partitions);
  }
  const session::Lsn lsn = open_.next();
  open_.records.push_back({key, Stage(body)});
  return lsn;
}

session::Lsn RocksSessionStore::AppendRetained(const mqtt::MessagePtr& message) {
  const session::Lsn lsn = open_.next();
  open_.records.push_back({{}, RetainedChange{message}});
  return lsn;
}

bool RocksSessionStore::Cancel(session::Lsn lsn) {
  if (lsn >= open_.first) {
    SKEIN_CHECK(lsn < open_.next());
    mqtt::MessagePtr message;
    CancelIn(&open_, lsn, &message);
  } else if (!parts_.committer->staging()->Cancel(parts_.shard, lsn)) {
    return false;
  }
  ++cancelled_;
  return true;
}

void RocksSessionStore::Commit() {
  if (cancelled_ > 0)
    StoreStats::Add(&parts_.stats->records_cancelled, std::exchange(cancelled_, 0));
  if (open_.records.empty()) return;
  const session::Lsn last = open_.next() - 1;
  parts_.committer->staging()->HandOver(parts_.shard, &open_);
  parts_.committer->HandedOver(parts_.shard, last);
}

bool RocksSessionStore::waits_for_disk() const {
  return parts_.committer->durability() != Durability::kMemory;
}

session::Lsn RocksSessionStore::durable() const {
  return parts_.link->durable();
}

bool RocksSessionStore::full() const {
  return parts_.database->disk()->full();
}

bool RocksSessionStore::shares_payloads() const {
  return parts_.database->format() >= kLargePayloadVersion;
}

void RocksSessionStore::ReadQueue(const session::QueueRead& request) {
  parts_.reader->Ask(parts_.shard, request);
  if (request.after > parts_.link->applied()) parts_.committer->Wake();
}

void RocksSessionStore::TakePages(std::vector<session::QueuePage>* pages) {
  parts_.link->queue_pages.Take(pages);
}

void RocksSessionStore::ReadSessions(const session::SessionRead& request) {
  parts_.reader->Ask(parts_.shard, request);
  parts_.committer->Wake();
}

void RocksSessionStore::TakeSessions(std::vector<session::SessionPage>* pages) {
  parts_.link->session_pages.Take(pages);
}

void RocksSessionStore::ReadEntries(const session::EntryRead& request) {
  parts_.reader->Ask(parts_.shard, request);
  parts_.committer->Wake();
}

void RocksSessionStore::TakeEntries(std::vector<session::EntryPage>* pages) {
  parts_.link->entry_pages.Take(pages);
}

// --- logs that other nodes have, too ---

replication::FoundLog RocksSessionStore::Find(session::PartitionId partition) {
  parts_.link->share();
  return parts_.shared->TakeFound(partition);
}

void RocksSessionStore::TakeWritten(std::vector<replication::Written>* written) {
  parts_.link->written.Take(written);
}

void RocksSessionStore::SetComplete(session::PartitionId partition, uint64_t sequence) {
  parts_.shared->SetComplete(partition, sequence);
}

void RocksSessionStore::SetDurable(session::Lsn lsn) {
  parts_.link->set_complete(lsn);
  if (parts_.reader->waiting()) parts_.committer->Wake();
}

session::Lsn RocksSessionStore::Add(LogChange change) {
  const session::Lsn lsn = open_.next();
  open_.records.push_back({{}, std::make_unique<LogChange>(std::move(change))});
  return lsn;
}

session::Lsn RocksSessionStore::Keep(session::PartitionId partition,
                                     const replication::Kept& kept) {
  return Add(KeptNote{partition, kept});
}

session::Lsn RocksSessionStore::Append(const replication::LogFrame& frame) {
  return Add(frame);
}

bool RocksSessionStore::Fits(const replication::LogFrame& frame) const {
  FrameView view;
  return frame.bytes != nullptr && OpenFrame(*frame.bytes, frame.before, &view).ok() &&
         view.chain == frame.chain && view.complete != kAllComplete;
}

void RocksSessionStore::ReadState(const replication::StateRead& request) {
  parts_.reader->Ask(parts_.shard, request);
  parts_.committer->Wake();
}

void RocksSessionStore::TakeState(std::vector<replication::StatePart>* parts) {
  parts_.link->state_parts.Take(parts);
}

void RocksSessionStore::KeepFrames(session::PartitionId partition, bool keep) {
  parts_.shared->SetKeepsFrames(partition, keep);
}

void RocksSessionStore::ReadFrames(const replication::FramesRead& request) {
  parts_.reader->Ask(parts_.shard, request);
}

void RocksSessionStore::TakeFrames(std::vector<replication::StoredFrames>* answers) {
  parts_.link->frames.Take(answers);
}

session::Lsn RocksSessionStore::WriteState(const replication::StatePart& part) {
  return Add(part);
}

bool RocksSessionStore::IsInstalling(session::PartitionId partition) {
  return parts_.shared->installing(partition);
}

// --- large payloads of such logs ---

replication::PayloadHolds RocksSessionStore::Hold(const replication::LogFrame& frame) {
  return parts_.payloads->HoldAllOf(*frame.bytes);
}

replication::PayloadHolds RocksSessionStore::Hold(const replication::StatePart& part) {
  replication::PayloadHolds holds;
  for (const PayloadId& id : PayloadsOf(part))
    holds.push_back(parts_.payloads->Hold(id));
  return holds;
}

std::shared_ptr<const void> RocksSessionStore::HoldAll(session::PartitionId partition) {
  return parts_.payloads->HoldReleased(partition);
}

session::Lsn RocksSessionStore::Store(LargePayloadPtr payload) {
  return Add(std::move(payload));
}

void RocksSessionStore::Read(const replication::PayloadRead& request) {
  parts_.reader->Ask(parts_.shard, request);
}

void RocksSessionStore::TakeRead(std::vector<replication::PayloadRead>* answers) {
  parts_.link->payloads.Take(answers);
}

}  // namespace skein::storage

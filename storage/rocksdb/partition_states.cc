#include "storage/rocksdb/partition_states.h"

#include <optional>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "broker/base/check.h"
#include "broker/base/status.h"
#include "skein/storage/v1/state.pb.h"
#include "storage/rocksdb/body_uses.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/fatal.h"
#include "storage/rocksdb/frame_applier.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/payload_uses.h"
#include "storage/rocksdb/prefix_scan.h"
#include "storage/rocksdb/queue_page.h"
#include "storage/rocksdb/session_rows.h"
#include "storage/rocksdb/sorted_batch.h"
#include "storage/rocksdb/sweeper.h"

namespace skein::storage {

PartitionStates::PartitionStates(Database* database, uint32_t partitions, size_t max_clean_rows)
    : database_(database),
      rows_(std::make_unique<SessionRows>(database, partitions, max_clean_rows)),
      bodies_(std::make_unique<BodyUses>(database, max_clean_rows)),
      payloads_(std::make_unique<PayloadStore>(database)),
      payload_uses_(std::make_unique<PayloadUses>(database, payloads_.get(), partitions)),
      sweeper_(std::make_unique<Sweeper>(database, rows_.get(), bodies_.get())),
      applier_(std::make_unique<FrameApplier>(database, rows_.get(), bodies_.get(),
                                              payload_uses_.get(), sweeper_.get())),
      applied_(partitions),
      moved_(partitions) {}

PartitionStates::~PartitionStates() = default;

absl::Status PartitionStates::Load() {
  if (absl::Status status = payloads_->Load(); !status.ok()) return status;
  MutexLock lock(mutex_);
  for (session::PartitionId partition = 0; partition < applied_.size(); ++partition) {
    if (absl::Status status = LoadPartition(partition); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status PartitionStates::LoadPartition(session::PartitionId partition) {
  rocksdb::ColumnFamilyHandle* family = database_->family(Family::kState);
  std::string value;
  const rocksdb::Status status = database_->db()->Get(
      rocksdb::ReadOptions(), family, AsSlice(StateKey(partition, StateKind::kApplied)), &value);
  if (!status.ok() && !status.IsNotFound()) {
    return absl::DataLossError("reading an applied position: " + status.ToString() +
                               ReadAdvice(status.ToString()));
  }
  if (status.ok()) {
    v1::AppliedPosition position;
    if (!position.ParseFromString(value)) {
      return absl::DataLossError("an applied position is damaged");
    }
    applied_[partition] = {position.sequence(), position.chain()};
  }
  if (absl::Status loaded = payload_uses_->Load(partition); !loaded.ok()) return loaded;
  return LoadNumbers(partition);
}

// The sessions with something to sweep, and the highest number of those that did not end.
absl::Status PartitionStates::LoadNumbers(session::PartitionId partition) {
  PrefixScan ended(database_, Family::kState, StateKey(partition, StateKind::kGarbage).view());
  for (; ended.valid(); ended.Next()) {
    const auto key = ParseStateKey(ended.key());
    if (!key) return absl::DataLossError("a key of the state family is damaged");
    sweeper_->Add({partition, key->number});
  }
  std::string last;
  const rocksdb::Status live = FindLastKey(
      database_, Family::kState, StateKey(partition, StateKind::kSession).view(), nullptr, &last);
  if (!last.empty()) {
    const auto key = ParseStateKey(last);
    if (!key) return absl::DataLossError("a key of the state family is damaged");
    rows_->SetHighest(partition, key->number);
  }
  const rocksdb::Status status = ended.status().ok() ? live : ended.status();
  if (status.ok()) return absl::OkStatus();
  return absl::DataLossError("reading the session numbers: " + status.ToString() +
                             ReadAdvice(status.ToString()));
}

PartitionStates::Position PartitionStates::applied(session::PartitionId partition) const {
  MutexLock lock(mutex_);
  return applied_[partition];
}

void PartitionStates::Forget(session::PartitionId partition) {
  MutexLock lock(mutex_);
  rows_->Forget(partition);
  bodies_->Forget(partition);
  payload_uses_->Forget(partition);
  sweeper_->Forget(partition);
  applied_[partition] = {};
  moved_[partition] = false;
}

absl::Status PartitionStates::Reload(session::PartitionId partition) {
  MutexLock lock(mutex_);
  return LoadPartition(partition);
}

void PartitionStates::Apply(session::PartitionId partition, Position at, const v1::Frame& frame,
                            rocksdb::WriteBatch* batch) {
  MutexLock lock(mutex_);
  SKEIN_CHECK(at.sequence == applied_[partition].sequence + 1) << "a frame is missing";
  applier_->Apply(partition, at.sequence, frame, batch);
  applied_[partition] = at;
  moved_[partition] = true;
}

rocksdb::Status PartitionStates::Condense(const rocksdb::WriteBatch& applied,
                                          rocksdb::WriteBatch* to) const {
  const uint32_t queues = database_->family(Family::kQueue)->GetID();
  MutexLock lock(mutex_);
  const SessionRows& rows = *rows_;
  const auto is_needed = [&](uint32_t family, std::string_view key) {
    if (family != queues) return true;
    const CachedRow* const cached = rows.Peek(SessionOfQueueKey(key));
    return cached == nullptr || cached->row.NeedsEntry(*ParseQueueKey(key));
  };
  return SortBatch(applied, database_->all_families(), to, is_needed);
}

bool PartitionStates::Sweep(size_t max_steps, rocksdb::WriteBatch* batch) {
  MutexLock lock(mutex_);
  return sweeper_->Run(max_steps, batch);
}

void PartitionStates::Checkpoint(rocksdb::WriteBatch* batch) {
  MutexLock lock(mutex_);
  rows_->Write(batch);
  bodies_->Write(batch);
  payload_uses_->Write(batch);
  v1::AppliedPosition position;
  for (session::PartitionId partition = 0; partition < applied_.size(); ++partition) {
    if (!moved_[partition]) continue;
    moved_[partition] = false;
    position.set_sequence(applied_[partition].sequence);
    position.set_chain(applied_[partition].chain);
    batch->Put(database_->family(Family::kState), AsSlice(StateKey(partition, StateKind::kApplied)),
               position.SerializeAsString());
  }
}

uint64_t PartitionStates::dirty_bytes() const {
  MutexLock lock(mutex_);
  return rows_->dirty_bytes() + bodies_->dirty_bytes();
}

absl::Status PartitionStates::ReadPages(std::span<const session::QueueRead> requests,
                                        std::span<session::QueuePage> pages) {
  std::vector<std::optional<QueueOutline>> queues(requests.size());  // nothing: not in memory
  std::optional<QueueSnapshot> source;
  {
    // A row that is not in memory is in the database as it should be: the snapshot is taken while
    // that is known.
    MutexLock lock(mutex_);
    for (size_t i = 0; i < requests.size(); ++i) {
      if (const CachedRow* peek = rows_->Peek(requests[i].key); peek != nullptr)
        queues[i] = peek->life == RowLife::kLive ? peek->row.queue : QueueOutline();
    }
    source.emplace(database_, payloads_.get());
  }
  for (size_t i = 0; i < requests.size(); ++i) {
    pages[i].key = requests[i].key;
    pages[i].token = requests[i].token;
    if (requests[i].key.number == 0) {
      ReadScheduledPage(database_, requests[i], &pages[i]);
      continue;
    }
    if (!queues[i]) {
      SessionRow row;
      const bool live = SessionRows::ReadLive(database_, requests[i].key, source->snapshot(), &row);
      queues[i] = live ? std::move(row.queue) : QueueOutline();
    }
    RETURN_IF_ERROR(source->ReadPage(*queues[i], requests[i], &pages[i]));
  }
  return absl::OkStatus();
}

}  // namespace skein::storage

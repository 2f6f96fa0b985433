#include "storage/rocksdb/checkpointer.h"

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "absl/cleanup/cleanup.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/partition_states.h"
#include "storage/rocksdb/payload_store.h"
#include "storage/rocksdb/shared_logs.h"
#include "storage/rocksdb/store_stats.h"

namespace skein::storage {

Checkpointer::Checkpointer(Database* database, PartitionStates* states, const SharedLogs* shared,
                           uint64_t bytes, StoreStats* stats)
    : database_(database),
      states_(states),
      shared_(shared),
      bytes_(bytes),
      stats_(stats),
      applied_(database->partitions()),
      deleted_(database->partitions()) {}

void Checkpointer::Applied(session::PartitionId partition, uint64_t sequence, uint64_t bytes) {
  applied_[partition] = sequence;
  frame_bytes_ += bytes;
}

void Checkpointer::Write(rocksdb::WriteBatch* batch) {
  if (batch->Count() == 0) return;
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  const rocksdb::Status status = database_->db()->Write(options, batch);
  if (!status.ok()) database_->Fail("writing the state", status.ToString());
  batch->Clear();
}

// Also after housekeeping alone: only a checkpoint deletes what it found.
bool Checkpointer::dirty() const {
  return frame_bytes_ > 0 || states_->dirty_bytes() > 0;
}

bool Checkpointer::due() const {
  return frame_bytes_ >= bytes_ || states_->dirty_bytes() >= bytes_;
}

uint64_t Checkpointer::MemoryBound() const {
  constexpr uint64_t kOverhead = 8;  // keys, deletions, and a buffer that grows by doubling
  return std::min(kOverhead * (frame_bytes_ + states_->dirty_bytes()),
                  database_->write_buffer_bytes());
}

void Checkpointer::WriteRows() {
  // Set before the batch is made, so that the mark ends after the batch is freed.
  database_->set_checkpoint_memory(MemoryBound());
  const absl::Cleanup done = [this] { database_->set_checkpoint_memory(0); };
  rocksdb::WriteBatch batch;
  states_->Checkpoint(&batch);
  Write(&batch);
}

void Checkpointer::WriteCheckpoint() {
  database_->set_checkpoint_memory(MemoryBound());
  const absl::Cleanup done = [this] { database_->set_checkpoint_memory(0); };
  rocksdb::WriteBatch batch;
  states_->Checkpoint(&batch);
  if (deletes_payloads_) states_->payloads()->DeleteUnheld(&batch);
  for (session::PartitionId partition = 0; partition < applied_.size(); ++partition) {
    if (applied_[partition] == deleted_[partition] || shared_->keeps_frames(partition)) continue;
    // The first range begins at 0 and so covers what an earlier process may have left.
    const uint64_t from = deleted_[partition] == 0 ? 0 : deleted_[partition] + 1;
    batch.DeleteRange(database_->family(Family::kLog), AsSlice(LogKey(partition, from)),
                      AsSlice(LogKey(partition, applied_[partition] + 1)));
    deleted_[partition] = applied_[partition];
  }
  Write(&batch);
  frame_bytes_ = 0;
  StoreStats::Add(&stats_->checkpoints, 1);
}

void Checkpointer::WriteAndFlush(bool wait) {
  WriteCheckpoint();
  rocksdb::FlushOptions options;
  options.wait = wait;
  options.allow_write_stall = true;
  const rocksdb::Status status = database_->db()->Flush(options, database_->all_families());
  if (!status.ok()) database_->Fail("flushing the state", status.ToString());
}

}  // namespace skein::storage

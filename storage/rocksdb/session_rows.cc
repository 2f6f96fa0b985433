// Rows on demand, and all changed ones at once.
#include "storage/rocksdb/session_rows.h"

#include <algorithm>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/topic_index.h"

namespace skein::storage {
namespace {

// Up to this many entries are deleted one by one, longer runs as a range: a range delete costs
// every later read of its surroundings a little.
constexpr uint64_t kMaxSingleDeletes = 16;

// False: there is no such key.
bool ReadState(Database* database, const Key& key, const rocksdb::Snapshot* snapshot,
               rocksdb::PinnableSlice* value) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  const rocksdb::Status status =
      database->db()->Get(options, database->family(Family::kState), AsSlice(key), value);
  if (status.IsNotFound()) return false;
  database->CheckRead(status, "reading the session state");
  return true;
}

Key RowKey(const session::SessionKey& key, StateKind kind) {
  return StateKey(key.partition, kind, key.number);
}

}  // namespace

bool SessionRows::ReadLive(Database* database, const session::SessionKey& key,
                           const rocksdb::Snapshot* snapshot, SessionRow* row) {
  rocksdb::PinnableSlice value;
  if (!ReadState(database, RowKey(key, StateKind::kSession), snapshot, &value)) return false;
  database->CheckRow(DecodeRow({value.data(), value.size()}, row), "a session");
  return true;
}

void SessionRows::Forget(session::PartitionId partition) {
  std::erase_if(dirty_,
                [partition](const CachedRow* row) { return row->key.partition == partition; });
  absl::erase_if(rows_,
                 [partition](const auto& each) { return each.first.partition == partition; });
  highest_[partition] = 0;
}

CachedRow* SessionRows::Load(const session::SessionKey& key) {
  std::unique_ptr<CachedRow>& slot = rows_[key];
  if (slot != nullptr) return slot.get();
  slot = std::make_unique<CachedRow>();
  slot->key = key;
  if (key.number > highest_[key.partition]) return slot.get();
  if (ReadLive(database_, key, nullptr, &slot->row)) {
    slot->life = RowLife::kLive;
    slot->live_stored = true;
    slot->garbage_stored = !slot->row.garbage.empty();
  }
  return slot.get();
}

CachedRow* SessionRows::LoadEnded(const session::SessionKey& key) {
  CachedRow* cached = Load(key);
  if (cached->life != RowLife::kAbsent || cached->dirty) return cached;
  rocksdb::PinnableSlice value;
  if (!ReadState(database_, RowKey(key, StateKind::kGarbage), nullptr, &value)) return cached;
  database_->CheckRow(DecodeGarbage({value.data(), value.size()}, &cached->row),
                      "the garbage of a session");
  cached->life = RowLife::kEnded;
  cached->garbage_stored = true;
  return cached;
}

void SessionRows::Create(CachedRow* cached) {
  cached->life = RowLife::kLive;
  uint64_t& highest = highest_[cached->key.partition];
  highest = std::max(highest, cached->key.number);
}

const CachedRow* SessionRows::Peek(const session::SessionKey& key) const {
  const auto found = rows_.find(key);
  return found == rows_.end() ? nullptr : found->second.get();
}

void SessionRows::MarkDirty(CachedRow* cached) {
  cached->dirty = true;
  dirty_.push_back(cached);
  dirty_bytes_ += sizeof(CachedRow) + cached->row.MemoryBytes();
}

void SessionRows::Write(rocksdb::WriteBatch* batch) {
  DropClean();
  for (CachedRow* cached : dirty_) {
    WriteRow(cached, batch);
    cached->dirty = false;
    const bool idle = cached->row.disconnected_at != kNever && cached->row.queued_messages == 0;
    if (cached->life == RowLife::kAbsent || idle) unneeded_.push_back(cached->key);
  }
  dirty_.clear();
  dirty_bytes_ = 0;
}

// Those written by an earlier checkpoint: what the database says of them is what they say.
void SessionRows::DropClean() {
  for (const session::SessionKey& key : unneeded_) {
    const auto found = rows_.find(key);
    if (found != rows_.end() && !found->second->dirty) rows_.erase(found);
  }
  unneeded_.clear();
  if (rows_.size() - dirty_.size() <= max_clean_) return;
  absl::erase_if(rows_, [](const auto& each) { return !each.second->dirty; });
}

void SessionRows::WriteRow(CachedRow* cached, rocksdb::WriteBatch* batch) {
  rocksdb::ColumnFamilyHandle* family = database_->family(Family::kState);
  cached->row.DoomUnshared();
  WriteDoomed(cached, batch);
  const bool live = cached->life == RowLife::kLive;
  if (!live && std::exchange(cached->row.of_stream, false))
    TrimIndex(database_, cached->key, {0, UINT64_MAX - 1}, batch);
  const bool garbage = cached->life == RowLife::kEnded || !cached->row.garbage.empty();
  const Key live_key = RowKey(cached->key, StateKind::kSession);
  const Key garbage_key = RowKey(cached->key, StateKind::kGarbage);
  if (live) {
    EncodeRow(cached->row, &scratch_);
    batch->Put(family, AsSlice(live_key), scratch_);
  } else if (cached->live_stored) {
    batch->Delete(family, AsSlice(live_key));
  }
  if (garbage) {
    EncodeGarbage(cached->row, &scratch_);
    batch->Put(family, AsSlice(garbage_key), scratch_);
  } else if (cached->garbage_stored) {
    batch->Delete(family, AsSlice(garbage_key));
  }
  cached->live_stored = live;
  cached->garbage_stored = garbage;
}

void SessionRows::WriteDoomed(CachedRow* cached, rocksdb::WriteBatch* batch) {
  rocksdb::ColumnFamilyHandle* family = database_->family(Family::kQueue);
  for (const Interval& run : cached->row.doomed.intervals()) {
    if (cached->row.of_stream) TrimIndex(database_, cached->key, run, batch);
    if (run.count() > kMaxSingleDeletes) {
      batch->DeleteRange(family, AsSlice(QueueKey(cached->key, run.first)),
                         AsSlice(QueueKey(cached->key, run.last + 1)));
      continue;
    }
    for (uint64_t sequence = run.first; sequence <= run.last; ++sequence) {
      batch->Delete(family, AsSlice(QueueKey(cached->key, sequence)));
    }
  }
  cached->row.doomed.clear();
}

}  // namespace skein::storage

#include "storage/rocksdb/scrubber.h"

#include <string>
#include <utility>

#include <rocksdb/write_batch.h>

#include "broker/base/entry_kind.h"
#include "broker/base/steady_now.h"
#include "skein/storage/v1/record.pb.h"
#include "skein/storage/v1/state.pb.h"
#include "storage/rocksdb/checkpointer.h"
#include "storage/rocksdb/database.h"

namespace skein::storage {
namespace {

constexpr char kScrubKey[] = "S";
// A busy node may never finish sweeping. The second pass gets what the first has left.
constexpr TimeMs kMostSweepWaitMs = 60'000;

}  // namespace

Scrubber::Scrubber(Database* database, Checkpointer* checkpointer)
    : database_(*database), checkpointer_(*checkpointer) {
  std::string value;
  const rocksdb::Status read = database_.db()->Get(
      rocksdb::ReadOptions(), database_.family(Family::kDefault), kScrubKey, &value);
  if (read.IsNotFound()) return;
  database_.CheckRead(read, "reading the last erasure");
  v1::Scrub stored;
  database_.CheckRow(stored.ParseFromString(value), "the last erasure");
  revision_ = stored.revision();
  if (stored.owed()) schedule_.OnErasure(SteadyNow());
}

void Scrubber::OnNodeRecord(const v1::Record& record, rocksdb::WriteBatch* batch) {
  const v1::PutEntry& put = record.put_entry();
  if (put.kind() != static_cast<uint32_t>(EntryKind::kErasure) || put.revision() == revision_)
    return;
  revision_ = put.revision();
  schedule_.OnErasure(SteadyNow());
  Store(batch);
}

void Scrubber::Tick(bool sweeping, rocksdb::WriteBatch* batch) {
  const TimeMs now = SteadyNow();
  if (now < schedule_.due() || database_.compacting()) return;
  if (began_ == kNever) {
    if (sweeping && now < schedule_.due() + kMostSweepWaitMs) return;
    began_ = now;
    checkpointer_.Run();
    return database_.Rewrite();
  }
  if (database_.log() != nullptr)
    database_.log()->Log(LogLevel::kInfo, "store.scrubbed", {{"took_ms", now - began_}});
  schedule_.OnPass(std::exchange(began_, kNever), now);
  Store(batch);
}

void Scrubber::Store(rocksdb::WriteBatch* batch) const {
  v1::Scrub stored;
  stored.set_revision(revision_);
  stored.set_owed(schedule_.due() != kNever);
  batch->Put(database_.family(Family::kDefault), kScrubKey, stored.SerializeAsString());
}

}  // namespace skein::storage

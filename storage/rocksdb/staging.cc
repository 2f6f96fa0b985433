#include "storage/rocksdb/staging.h"

#include <iterator>
#include <utility>

#include "broker/base/check.h"

namespace skein::storage {

void CancelIn(StagedBatch* batch, session::Lsn lsn, mqtt::MessagePtr* message) {
  StagedBody& body = batch->records[lsn - batch->first].body;
  auto* enqueued = std::get_if<StagedEnqueued>(&body);
  SKEIN_CHECK(enqueued != nullptr) << "only an Enqueued can be cancelled";
  *message = std::move(enqueued->message);
  body = Cancelled();
}

void Staging::HandOver(ShardId shard, StagedBatch* open) {
  {
    MutexLock lock(mutex_);
    StagedBatch& handed = handed_[shard];
    SKEIN_CHECK(handed.next() == open->first);
    if (handed.records.empty()) {
      std::swap(handed, *open);
    } else {
      std::move(open->records.begin(), open->records.end(), std::back_inserter(handed.records));
    }
    open->first = handed.next();
  }
  open->records.clear();
}

bool Staging::Cancel(ShardId shard, session::Lsn lsn) {
  if (lsn < taken_[shard].load(std::memory_order_relaxed)) return false;
  mqtt::MessagePtr message;  // goes when the lock is gone
  MutexLock lock(mutex_);
  StagedBatch& handed = handed_[shard];
  if (lsn < handed.first || lsn >= handed.next()) return false;
  CancelIn(&handed, lsn, &message);
  return true;
}

bool Staging::Take(std::vector<StagedBatch>* taken) {
  taken->resize(taken_.size());
  bool any = false;
  MutexLock lock(mutex_);
  for (size_t shard = 0; shard < handed_.size(); ++shard) {
    StagedBatch& handed = handed_[shard];
    StagedBatch& out = (*taken)[shard];
    out.first = handed.first;
    if (handed.records.empty()) continue;
    any = true;
    std::swap(out, handed);
    handed.first = out.next();
    taken_[shard].store(handed.first, std::memory_order_relaxed);
  }
  return any;
}

}  // namespace skein::storage

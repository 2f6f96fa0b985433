// Where the shards hand their records over to the committer.
//
// Purpose: holds, for each shard, what was handed over and not yet taken. What is handed over at
// once is taken at once.
// Thread: HandOver(), Cancel() on the shards' threads, Take() on the committer's; one mutex, held
// while vectors are swapped. Limits: none of its own; a shard stops reading publishers that wait
// for too many promises.
#pragma once

#include <atomic>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"
#include "storage/rocksdb/staged_record.h"

namespace skein::storage {

class Staging {
 public:
  explicit Staging(ShardId shards) : handed_(shards), taken_(shards) {}

  // Takes the open batch over and leaves it empty.
  void HandOver(ShardId shard, StagedBatch* open);

  // The Enqueued record will not be written. False: it has been taken.
  bool Cancel(ShardId shard, session::Lsn lsn);

  // The shard's records below this one were taken.
  session::Lsn taken(ShardId shard) const { return taken_[shard].load(std::memory_order_relaxed); }

  // Moves all that was handed over into *taken, a batch a shard, which were empty. False: nothing.
  bool Take(std::vector<StagedBatch>* taken);

 private:
  Mutex mutex_;
  std::vector<StagedBatch> handed_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::atomic<session::Lsn>> taken_;  // a shard's records below were taken
};

// Makes an Enqueued record in the batch a cancelled one.
void CancelIn(StagedBatch* batch, session::Lsn lsn, mqtt::MessagePtr* message);

}  // namespace skein::storage

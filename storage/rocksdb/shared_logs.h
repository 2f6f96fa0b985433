// Partitions' logs that other nodes have, too.
//
// Purpose: keeps the frames that are written and may still have to be cut, until they are complete
// and become part of the state; and what a start found, until the shard asks for it. Owner: Store.
// Thread: the functions of the atomics any; TakeFound() the shard's, once a
// partition; the rest on the committer's, or before it runs. Limits: none of its own; what is not
// complete stays in memory.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <vector>

#include "broker/shard/replication/logs.h"
#include "storage/log/frame.h"
#include "storage/rocksdb/partition_states.h"

namespace rocksdb {
class WriteBatch;
}

namespace skein::storage {

class Checkpointer;

class SharedLogs {
 public:
  explicit SharedLogs(uint32_t partitions);

  // What the log has behind the frames that were applied at the start.
  void SetFound(replication::FoundLog found, session::PartitionId partition);
  replication::FoundLog TakeFound(session::PartitionId partition);
  // The last frame of what was found.
  PartitionStates::Position end(session::PartitionId partition) const;

  // kAllComplete: nobody else has the log.
  uint64_t complete(session::PartitionId partition) const {
    return complete_[partition].load(std::memory_order_acquire);
  }
  void SetComplete(session::PartitionId partition, uint64_t sequence) {
    complete_[partition].store(sequence, std::memory_order_release);
  }

  // The state is half of a snapshot (StagedSnapshots): it is neither read nor applied to.
  bool installing(session::PartitionId partition) const {
    return installing_[partition].load(std::memory_order_acquire);
  }
  void SetInstalling(session::PartitionId partition, bool installing) {
    installing_[partition].store(installing, std::memory_order_release);
  }

  // See replication::Logs::KeepFrames().
  bool keeps_frames(session::PartitionId partition) const { return keeps_frames_[partition]; }
  void SetKeepsFrames(session::PartitionId partition, bool keep) {
    keeps_frames_[partition] = keep;
  }

  // A frame that is being written.
  void Add(const replication::LogFrame& frame) { waiting_[frame.partition].push_back(frame); }
  // The frames from this one on are cut.
  void Cut(session::PartitionId partition, uint64_t from);
  // Applies what is complete by now.
  void Apply(PartitionStates* states, Checkpointer* checkpointer, rocksdb::WriteBatch* batch);

 private:
  std::vector<std::atomic<uint64_t>> complete_;
  std::vector<std::atomic<bool>> installing_;
  std::vector<std::atomic<bool>> keeps_frames_;
  std::vector<std::deque<replication::LogFrame>> waiting_;
  std::vector<replication::FoundLog> found_;
};

}  // namespace skein::storage

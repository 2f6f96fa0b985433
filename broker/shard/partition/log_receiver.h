// A follower's side of replication: frames and snapshots of other nodes' partitions.
//
// Purpose: stores what replication::Replica accepts, and answers when it is on the disk. A
// snapshot replaces a copy only when it is whole; a copy with frames that the owner lacks is set
// aside first. Thread: confined to the shard. Limits: an owner has at most its incomplete frames
// and one part of a snapshot under way. Errors: a frame that does not match its hash gets no
// answer, so the owner drops this copy.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>

#include "broker/shard/partition/copy_table.h"

namespace skein::shard::partition {

class LogReceiver : private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  LogReceiver(Uses uses, CopyTable* table) : Uses(uses), table_(*table) {}

  // payloads: see replication::LogFrame.
  void OnFrame(LocalCopy* copy, ShardAddress from, const CopiedFrame& copied,
               std::shared_ptr<const void> payloads);
  void OnSnapshot(LocalCopy* copy, ShardAddress from, const CopiedState& copied);
  void AskForSnapshot(LocalCopy* copy, ShardAddress owner);
  // One answer for all of a partition that has reached the disk.
  void AnswerSynced();
  // Deletes all that this node has of the partition.
  void Discard(LocalCopy* copy);
  // Deletes the parts of a snapshot that will not become whole.
  void AbandonSnapshot(LocalCopy* copy);
  // Answers when the store has installed a snapshot.
  void CheckInstalled(LocalCopy* copy);

 private:
  // A frame on its way to the disk; 0: one that was there.
  struct Stored {
    session::Lsn lsn = {};
    session::PartitionId partition = 0;
    uint64_t sequence = 0;
  };

  void Replace(LocalCopy* copy, replication::StatePart part);
  // The log ends with that frame now: what was on its way behind it never becomes durable.
  void Cut(LocalCopy* copy, uint64_t last);
  void Answer(const LocalCopy& copy, CopyAnswer::Kind kind, ShardAddress to);

  CopyTable& table_;
  std::deque<Stored> stored_;
};

}  // namespace skein::shard::partition

// The owner's side of replication: frames go out, answers come back.
//
// Purpose: sends each follower the frames that it has not been sent. One that was offline catches
// up from the tail (CopyTable), a batch at a time. One that lacks the tail's beginning is left to
// SnapshotSender. Thread: confined to the shard. Limits: kWindowBytes of tails are under way to a
// node.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/shard/partition/copy_table.h"

namespace skein::shard::partition {

class LogSender : private Uses<Env, ClusterMap, Postbox> {
 public:
  static constexpr uint64_t kBatchBytes = uint64_t{512} << 10;
  static constexpr uint64_t kWindowBytes = 4 * kBatchBytes;
  // For a follower to answer: a node whose disk hangs must not hold up the others.
  static constexpr TimeMs kAnswerMs = 30'000;

  LogSender(Uses uses, CopyTable* table) : Uses(uses), table_(*table) {}

  // After a new row: the followers are those that have a copy or should have one.
  void SetFollowers(LocalCopy* copy);
  // A frame of our own is on its way to the disk.
  void Append(LocalCopy* copy, const replication::LogFrame& frame);
  void Feed(LocalCopy* copy);
  // A partition that has become quiet has no frame to say it with.
  void TellComplete(LocalCopy* copy);
  // Lets go of the payloads that a follower has not answered for in kAnswerMs.
  void ReclaimLent(LocalCopy* copy) const;
  void OnAnswer(LocalCopy* copy, NodeNumber from, const CopyAnswer& answer);
  // The link to the node has ended or is new.
  void OnLink(NodeNumber peer);

  // Tells the follower where the log goes on.
  void Begin(const LocalCopy& copy, Follower* follower, const replication::Frame& bare);
  // Begins behind that frame, or as near to it as the frames that are complete and at hand allow.
  void BeginAt(const LocalCopy& copy, Follower* follower, uint64_t sequence);
  std::vector<Mail>& MailTo(session::PartitionId partition, NodeNumber node);

 private:
  void SendFrames(LocalCopy* copy, Follower* follower);
  void SendBatch(const LocalCopy& copy, Follower* follower);
  // Returns its bytes.
  uint64_t SendNext(const LocalCopy& copy, Follower* follower, std::vector<Mail>* box);
  void OnHas(LocalCopy* copy, Follower* follower, const CopyAnswer& answer);
  void NeedSnapshot(LocalCopy* copy, Follower* follower);

  CopyTable& table_;
};

}  // namespace skein::shard::partition

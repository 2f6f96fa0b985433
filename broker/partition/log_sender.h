// The owner's side of replication: frames and snapshots go out, answers come back.
//
// Purpose: sends each follower the frames that it has not been sent. One that was offline catches
// up from the tail (CopyTable), a batch at a time. One that lacks the tail's beginning gets a
// snapshot in parts, then the frames behind it. The partition is served meanwhile. Thread: confined
// to the shard. Limits: kWindowBytes of tails are under way to a node; one snapshot at a time,
// given up when kMostHeld bytes of frames have come meanwhile.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/partition/copy_table.h"

namespace skein::shard {

class LogSender {
 public:
  static constexpr uint64_t kMostHeld = uint64_t{64} << 20;
  static constexpr uint64_t kBatchBytes = uint64_t{512} << 10;
  static constexpr uint64_t kWindowBytes = 4 * kBatchBytes;
  // For a part to be taken: a node whose disk hangs must not hold up the others.
  static constexpr TimeMs kPartMs = 30'000;
  // Before a snapshot that was given up is tried again.
  static constexpr TimeMs kPauseMs = 5'000;

  LogSender(ShardState* state, CopyTable* table) : state_(*state), table_(*table) {}

  // After a new row: the followers are those that have a copy or should have one.
  void SetFollowers(LocalCopy* copy);
  // A frame of our own is on its way to the disk.
  void Append(LocalCopy* copy, const replication::LogFrame& frame);
  void Feed(LocalCopy* copy);
  // A partition that has become quiet has no frame to say it with.
  void TellComplete(LocalCopy* copy);
  // Lets go of the payloads that a follower has not answered for in kPartMs.
  void ReclaimLent(LocalCopy* copy) const;
  void OnAnswer(LocalCopy* copy, NodeNumber from, const CopyAnswer& answer);
  // The link to the node has ended or is new.
  void OnLink(NodeNumber peer);

  // Begins the next snapshot that is due, if none is under way.
  void BeginSnapshot();
  // Sends the parts that the store has read.
  void OnStore();

 private:
  struct Snapshot {
    session::PartitionId partition = 0;
    NodeNumber to = kNoNode;  // kNoNode: it was given up, and a part is still to come
    std::string next;         // where the next part begins
    bool reading = true;
    uint64_t held = 0;                       // bytes of frames that came since
    TimeMs sent_at = 0;                      // the last part
    std::shared_ptr<const void> payloads{};  // that it may name
  };

  std::vector<Mail>& MailTo(session::PartitionId partition, NodeNumber node);
  void Begin(const LocalCopy& copy, Follower* follower, const replication::Frame& bare);
  // Begins behind that frame, or as near to it as the frames that are complete and at hand allow.
  void BeginAt(const LocalCopy& copy, Follower* follower, uint64_t sequence);
  void SendFrames(LocalCopy* copy, Follower* follower);
  void SendBatch(const LocalCopy& copy, Follower* follower);
  // Returns its bytes.
  uint64_t SendNext(const LocalCopy& copy, Follower* follower, std::vector<Mail>* box);
  void OnHas(LocalCopy* copy, Follower* follower, const CopyAnswer& answer);
  void NeedSnapshot(LocalCopy* copy, Follower* follower);
  void SendPart(replication::StatePart part);
  void EndSnapshot();

  ShardState& state_;
  CopyTable& table_;
  std::optional<Snapshot> snapshot_;
  TimeMs snapshot_at_ = 0;                // not before
  std::map<NodeNumber, TimeMs> shunned_;  // until then: it has not asked for its next part
  std::vector<replication::StatePart> parts_;
};

}  // namespace skein::shard

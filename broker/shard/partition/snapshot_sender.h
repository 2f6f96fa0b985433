// Makes a copy for a follower that lacks the beginning of a partition's log.
//
// Purpose: sends the partition's state in parts, then the frames that were written meanwhile, until
// LogSender has the rest in memory. The partition is served all the time. These frames wait on the
// disk, so a snapshot ends whenever the link is faster than the inflow. Thread: confined to the
// shard. Limits: one snapshot at a time, and the partitions take turns; kBatches batches of frames
// are under way, see BatchSize. A snapshot that makes no progress for LogSender::kAnswerMs is given
// up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "broker/shard/partition/batch_size.h"
#include "broker/shard/partition/log_sender.h"

namespace skein::shard::partition {

class SnapshotSender : private Uses<Env, Journal> {
 public:
  static constexpr size_t kBatches = 4;
  // The delay before an abandoned snapshot is retried.
  static constexpr TimeMs kPauseMs = 5'000;

  SnapshotSender(Uses uses, CopyTable* table, LogSender* sender)
      : Uses(uses), table_(*table), sender_(*sender) {}

  bool busy() const { return snapshot_.has_value(); }
  // Gives up a snapshot that is stuck, and begins the next one that is due.
  void Check();
  // These two need busy().
  void OnStore();
  void OnAnswer(NodeNumber from, const CopyAnswer& answer);

 private:
  enum class Phase : uint8_t {
    kParts,       // sends each part when the follower asks for it
    kInstalling,  // until the follower says that it has the state
    kFrames,
    kDraining,  // all frames are sent, until the follower has answered for them
  };
  // A part, or a run of frames, that the follower has not answered for.
  struct Batch {
    uint64_t last = 0;  // its last frame; 0 for a part
    uint64_t bytes = 0;
    TimeMs sent_at = 0;
  };
  struct Snapshot {
    session::PartitionId partition = 0;
    NodeNumber to = kNoNode;
    TimeMs began = 0;
    TimeMs give_up_at = 0;
    bool disk_was_full = false;
    Phase phase = Phase::kParts;
    bool reading = false;  // a read from the store is outstanding
    std::string next{};    // where the next part begins
    // The last frame that the follower was sent, or that its state follows from.
    uint64_t sequence = 0;
    uint64_t chain = 0;
    std::deque<Batch> batches{};
    BatchSize size{};
    uint64_t least_lag = UINT64_MAX;  // in frames
    std::optional<TimeMs> sent_all_at{};
    std::shared_ptr<const void> payloads{};  // holds the payloads that parts and frames may name
  };

  // Returns null if the follower no longer needs the snapshot.
  Follower* Target();
  void BeginNext();
  void Pin();
  void ReadPart(session::Lsn after);
  void ReadFrames();
  void BeginBatch(uint64_t last, uint64_t bytes);
  // The follower has answered for the batches up to this frame.
  void EndBatches(uint64_t last);
  void SendPart(LocalCopy* copy, Follower* follower, replication::StatePart part);
  void SendFrames(LocalCopy* copy, Follower* follower, const replication::StoredFrames& stored);
  bool IsNear() const;
  void Finish(LocalCopy* copy, Follower* follower);
  void GiveUp(Follower* follower, const std::string& why);
  // Ends the snapshot. If a read is outstanding, OnStore() calls this again.
  void End();

  CopyTable& table_;
  LogSender& sender_;
  std::optional<Snapshot> snapshot_;
  size_t turn_ = 0;  // of CopyTable::all()
};

}  // namespace skein::shard::partition

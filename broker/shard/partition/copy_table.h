// What this shard has of each of its partitions, whoever owns them.
//
// Purpose: a replication::Replica for each, with the frames that are not complete. Keeps the store
// in step with them, and sees to it that nothing is sent or applied before the note that allows it
// is on the disk. While a node that should have a partition is not in sync, the frames that it
// misses stay, too: the *tail*, from which it catches up. Thread: confined to the shard. Limits:
// incomplete frames stay in memory; tails have Limits::max_catch_up_bytes together, and the largest
// is given up first.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/shard/kernel/services.h"

namespace skein::shard::partition {

// A copy that does not answer for so long is reported, and a learner is sent nothing more.
inline constexpr TimeMs kCopySilenceMs = 2'000;

// A node that has a copy or should have one, as the owner sees it on the present link.
struct Follower {
  NodeNumber node = kNoNode;
  TimeMs begun_at = kNever;  // when it was told where the log goes on
  uint64_t sent = 0;         // up to this frame
  bool needs_snapshot = false;
  bool gets_snapshot = false;  // it is SnapshotSender's present one
  TimeMs snapshot_at = 0;      // not before: the last one was given up
  bool probing = false;        // its next answer says where in the tail it has to go on
  // Frames of the tail that it has not answered for: the last one, and their bytes.
  uint64_t batch_end = 0;
  uint64_t batch_bytes = 0;
  // Large payloads that it may still ask for, by the frame or the snapshot that names them.
  struct Lent {
    uint64_t sequence = 0;
    TimeMs since = 0;
    std::shared_ptr<const void> payloads;
  };
  std::vector<Lent> lent{};

  bool begun() const { return begun_at != kNever; }
};

struct LocalCopy {
  // What waits for the next row.
  struct Proposal {
    std::optional<replication::Change> change;  // to be asked for when `note` is on the disk
    bool asked = false;
    std::optional<replication::Copy> adding;
    NodeNumber given_to = kNoNode;
    TimeMs owner_gone_since = kNever;

    bool open() const { return asked || change.has_value(); }
  };

  // Applied frames that stay in `frames`.
  struct Tail {
    bool kept = false;
    bool given_up = false;  // until all are in sync
    uint64_t end = 0;       // the last frame that is counted
    uint64_t bytes = 0;
  };
  // How the parts of a snapshot are stored while they come.
  enum class Learning : uint8_t { kNo, kInPlace, kStaged };
  // Whether it has applied frames that the owner lacks.
  enum class Divergence : uint8_t {
    kNone,
    kAhead,    // of what the owner says is complete; so it is if a snapshot comes unasked
    kForked,   // the owner has another frame in the place of one
    kDamaged,  // its log may match the owner's, and its sessions not
  };

  // Null: the node is none.
  Follower* FindFollower(NodeNumber node);
  // Acknowledgements wait for it, and it has answered this owner.
  bool IsInSync(NodeNumber node) const {
    return replica.Counts(node) && replica.HeardOf(node) != 0;
  }
  bool IsWhole() const { return replica.owner() && replica.applicable() == replica.end(); }
  // All frames behind this one are in `frames`.
  uint64_t FramesBegin() const {
    return frames.empty() ? replica.complete() : frames.front().sequence - 1;
  }

  session::PartitionId id = 0;
  replication::Replica replica;
  replication::Kept note;
  session::Lsn noted_at = {};  // the record of it
  PlacedRow placed;
  Proposal proposal;
  std::deque<replication::LogFrame> frames;  // behind the last complete one, or more
  uint64_t applied = 0;                      // complete, as the store has heard
  Tail tail;

  // The owner's:
  std::vector<Follower> followers;
  uint64_t told = 0;               // complete, as they have heard
  bool was_whole = false;          // since it came to us
  bool pinned = false;             // the store reads for a snapshot: applied frames stay meanwhile
  uint64_t stuck_at = UINT64_MAX;  // nothing more has become complete
  TimeMs stuck_since = 0;
  TimeMs take_at = 0;  // not before: the coordinator may refuse it again

  // A follower's:
  ShardAddress follows;  // who has sent the last frame
  Learning learning = Learning::kNo;
  bool installing = false;  // a staged snapshot is whole, and the store is busy with it
  Divergence divergence = Divergence::kNone;
};

class CopyTable : private Uses<Env, ClusterMap, Partitions, Journal, Quota> {
 public:
  explicit CopyTable(Uses uses) : Uses(uses) {}

  // Finds what the logs have.
  void Open();
  std::vector<LocalCopy>& all() { return copies_; }
  const std::vector<LocalCopy>& all() const { return copies_; }
  // Needs a partition of this shard.
  LocalCopy& operator[](session::PartitionId id) { return copies_[id / env_.options.count]; }
  const LocalCopy& operator[](session::PartitionId id) const {
    return copies_[id / env_.options.count];
  }
  replication::Copy self() const { return {env_.options.node, env_.options.store}; }

  // The last record that is on this disk.
  session::Lsn synced() const { return synced_; }
  // Returns the partitions whose notes have reached it.
  PartitionSet OnSynced(session::Lsn lsn);
  // Writes down what has to outlive the process.
  void Note(LocalCopy* copy);
  bool IsNoted(const LocalCopy& copy) const { return copy.noted_at <= synced_; }
  bool all_noted() const { return unnoted_.empty(); }

  // After anything that may have completed more.
  void Advance(LocalCopy* copy);
  // After a new row.
  void KeepTailIfMissed(LocalCopy* copy);
  // Gives up tails until they fit: into their bound, and what room the node has.
  void TrimTails();
  // Writes a part of a snapshot; nothing of the old copy is left with it.
  void Replace(LocalCopy* copy, const replication::StatePart& part);
  // Partitions of ours all of whose log has become complete: they can be loaded.
  PartitionSet& whole() { return whole_; }
  const PartitionSet& whole() const { return whole_; }
  // Logs, replicas and what the shard serves agree. Looks at every partition.
  void CheckInvariants() const;

 private:
  void CountTail(LocalCopy* copy);
  void EndTail(LocalCopy* copy);
  static void ForgetApplied(LocalCopy* copy);

  std::vector<LocalCopy> copies_;
  session::Lsn synced_ = {};
  uint64_t tail_bytes_ = 0;
  PartitionSet unnoted_;
  PartitionSet whole_;
};

}  // namespace skein::shard::partition

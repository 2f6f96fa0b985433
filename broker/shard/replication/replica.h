// One node's part in keeping a partition on several disks.
//
// Purpose: decides what a node may store, cut, acknowledge and apply. The owner's log is the truth.
// Copies store its frames and answer when these are on their disks; the owner acknowledges what all
// in sync have, and only that is applied, by anybody. So what a copy has to cut when the owner
// changes was never applied, and whoever is in sync can take over. An owner that is none any more
// is stopped by its copies, which refuse frames of lower epochs; no clock is involved. It is told
// what happens and says what may be done: logs, links and the cluster's state are its user's.
// Thread: confined to its user. Limits: remembers 8 bytes for each frame that is not complete.
// The protocol is checked by tests/unit/shard/replication/protocol_test.cc.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/shard/replication/row.h"

namespace skein::replication {

// What the protocol needs to know of a frame of the log.
struct Frame {
  uint64_t epoch = 0;     // the owner's
  uint32_t life = 0;      // how often the owner was started in that epoch
  uint64_t sequence = 0;  // the first is 1
  uint64_t chain = 0;     // hash over it and all before
  uint64_t before = 0;    // that of the frame before; 0: there is none
  uint64_t complete = 0;  // all frames up to this one are with all that are in sync
  bool bare = false;      // its records do not come along: whoever lacks it says so
};

// What a copy tells the owner: it has so much of that owner's log on its disk.
struct Answer {
  uint64_t epoch = 0;
  uint32_t life = 0;
  uint64_t sequence = 0;
};

enum class Verdict : uint8_t {
  kStored,  // to be written; what the log has from there on is cut
  kKnown,   // it is there already
  kStale,   // of an owner that is none any more, or of a former life of it
  kGap,     // a frame before it is missing or another one: to be sent again from complete() on
  kFork,    // it would replace what may have been applied: the two logs have nothing in common
};

// What outlives the process, beside the log. It has to be on the disk before what it allows is
// done: before a frame of a new epoch or life is sent, before a Change is asked for, before a frame
// is answered or applied.
struct Kept {
  uint64_t epoch = 0;
  uint32_t life = 0;
  bool owner = false;
  bool in_doubt = false;  // a change of the row was asked for, and may be made at any time
  Copies waits_for;       // an owner's, beside itself
  bool operator==(const Kept&) const = default;
  template <typename H>
  friend H AbslHashValue(H hash, const Kept& kept) {
    return H::combine(std::move(hash), kept.epoch, kept.life, kept.owner, kept.in_doubt,
                      kept.waits_for);
  }
};

// The log as a start finds it.
struct LogEnd {
  uint64_t complete = 0;        // the last frame that is known to be complete: applied, or named
                                // by a frame behind it
  uint64_t complete_chain = 0;  // 0: there is none
  std::vector<uint64_t> tail;   // chain hashes of those behind
};

class Replica {
 public:
  // An owner goes on in its epoch, in another life, whether the cluster's state can be read or not;
  // what was not complete has to be answered anew.
  Replica(const Copy& self, const Kept& kept, const LogEnd& log);

  bool owner() const { return owner_; }
  uint64_t end() const { return complete_ + tail_.size(); }
  // All up to there may be acknowledged, and applied when it is on this disk.
  uint64_t complete() const { return complete_; }
  uint64_t applicable() const { return std::min(complete_, synced_); }
  uint64_t epoch() const { return epoch_; }
  Kept kept() const;

  // All up to there is on this disk.
  void OnSynced(uint64_t sequence);
  // The row was read, or somebody tells it. It may make this node the owner, or end that.
  // since: the epoch in which the row's owner became it.
  void OnRow(const Row& row, uint64_t since);
  // This node has owned it all the time up to that row.
  bool StaysOwner(const Row& row, uint64_t since) const {
    return owner_ && (row.epoch <= epoch_ || (row.owner == self_.node && since <= epoch_));
  }

  // --- the owner
  // Adds a frame with this chain hash.
  Frame Append(uint64_t chain);
  // The same for one that is in the log, for those that lack it.
  Frame Describe(uint64_t sequence, uint64_t chain, uint64_t before) const {
    return {epoch_, life_, sequence, chain, before, complete_, false};
  }
  // The last complete one, without its records: whoever has it can go on with those behind it.
  Frame DescribeComplete() const {
    return {epoch_, life_, complete_, complete_chain_, 0, complete_, true};
  }
  // A learner's answers hold for one epoch: in a later one it may have discarded its log.
  void OnAnswer(const Copy& from, const Answer& answer);
  // A learner's log is about to be replaced by a snapshot: its answers so far are void.
  void ForgetLearner(NodeNumber node);
  // Changes of the row. One at a time: until OnRow() tells that it was made, the same may be asked
  // for again, or Take(), which settles it. Nothing: it cannot be asked for now.
  // A copy that does not answer counts until the change has been made.
  std::optional<Change> Drop(const Copy& copy);
  // A copy that has answered. It counts from the first call on; there is a change to ask for when
  // it has all that the log had then.
  std::optional<Change> Add(const Copy& copy);
  // Another one that is in sync is to be the owner. Nothing may be appended from now on.
  std::optional<Change> Give(NodeNumber to);
  // Some change was asked for, and nobody knows what became of it.
  bool in_doubt() const { return pending_ != Pending::kNothing; }
  // An acknowledgement waits for it.
  bool Counts(NodeNumber node) const;
  // Of those, whoever keeps the next frame from being complete. Nobody: there is none.
  Copies Behind() const;
  // The data directory with which the node has answered last; 0: it has not.
  StoreId HeardOf(NodeNumber node) const;

  // --- anybody
  // To own it. `row` was just read. Nothing: this node may not, or does already.
  std::optional<Change> Take(const Row& row) const;

  // --- a copy
  // False: that owner is none any more, or it was a former life of it. Else it is believed.
  bool Follow(uint64_t epoch, uint32_t life);
  Verdict OnFrame(const Frame& frame);
  // No owner relies on what this node has answered, now or later.
  bool MayDiscard(const Row& row) const { return !owner_ && row.epoch > epoch_ && !row.Has(self_); }
  // The log is replaced by the state after that frame; with 0, by nothing.
  void Reset(uint64_t sequence, uint64_t chain);
  // Once kept() and the log are on the disk.
  Answer answer() const { return {epoch_, life_, std::min(matched_, synced_)}; }

  template <typename H>
  friend H AbslHashValue(H hash, const Replica& replica) {
    hash = H::combine(std::move(hash), replica.self_, replica.owner_, replica.epoch_, replica.life_,
                      replica.began_, replica.complete_, replica.complete_chain_, replica.tail_);
    return H::combine(std::move(hash), replica.synced_, replica.matched_, replica.peers_,
                      replica.pending_, replica.changing_, replica.added_at_);
  }

 private:
  enum class Pending : uint8_t { kNothing, kDrop, kAdd, kUnknown };
  // Another node, as the owner sees it.
  struct Peer {
    Copy copy;
    uint64_t synced = 0;  // of the owner's log
    bool counts = false;  // an acknowledgement waits for it
    bool heard = false;
    uint64_t since = 0;  // answers of earlier epochs are void
    template <typename H>
    friend H AbslHashValue(H hash, const Peer& peer) {
      return H::combine(std::move(hash), peer.copy, peer.synced, peer.counts, peer.heard,
                        peer.since);
    }
  };

  uint64_t ChainAt(uint64_t sequence) const {
    return sequence == complete_ ? complete_chain_ : tail_[sequence - complete_ - 1];
  }
  void BeginReign(const Row& row);
  void StepDown();
  // Only these count, beside this node; learners have to answer anew.
  void SetCounting(const Copies& in_sync);
  Row Known() const;
  Peer* Find(const Copy& copy);
  // What the owner has heard may complete more.
  void Advance();
  void Complete(uint64_t sequence);

  Copy self_;
  bool owner_ = false;
  uint64_t epoch_ = 0;
  uint32_t life_ = 0;
  uint64_t began_ = 0;  // the owner's epoch when it became one, or was started
  uint64_t complete_ = 0;
  uint64_t complete_chain_ = 0;
  std::vector<uint64_t> tail_;  // chain hashes of the frames behind complete_
  uint64_t synced_ = 0;
  uint64_t matched_ = 0;  // a copy's: so much of its log is known to be the present owner's
  std::vector<Peer> peers_;
  Pending pending_ = Pending::kNothing;
  Copy changing_;          // whom that is about
  uint64_t added_at_ = 0;  // of one that is taken in: the end of the log when it began to count
};

}  // namespace skein::replication

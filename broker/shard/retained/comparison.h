// One comparison of this node's retained messages with a peer's, on the side that asks.
//
// Purpose: afterwards both nodes have what either had before, and only what differed has travelled.
// First the nodes compare digests until no further bucket turns out to be equal; that rules out
// buckets that differed only by a message under way. Then this side lists the fingerprints of the
// other buckets, a page at a time: removals first, then messages. The peer's RangeSender sends what
// a page lacks, and names what the peer lacks (docs/adr/0054). Thread: confined to the first shard.
// Limits: one question is open at a time; a page is one slice of messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/retained_range.h"

namespace skein::shard::retained {

// Returns this node's digest for the time of the peer's, or for a later time.
RetainedDigest DigestBeside(const RetainedDigest& theirs, const Env& env);

class Comparison : private Uses<Env, ClusterMap, Postbox> {
 public:
  struct Task {
    NodeNumber peer = 0;
    RetainedBuckets buckets;    // the others are known to be equal
    bool repair = false;        // not: what was missed while the link was down
    bool all_removals = false;  // of every bucket, since old removals are in no digest
  };

  Comparison(Uses uses, const Task& task);

  const Task& task() const { return task_; }
  bool done() const { return state_ == State::kDone; }
  // Returns true if there is more to do that need not wait.
  bool Run();
  void OnAnswer(const RetainedAnswer& answer);

 private:
  enum class State : uint8_t { kAwaitsDigest, kReadsPage, kAwaitsPage, kDone };

  void Ask(RetainedQuestion question);
  void OnDigest(const RetainedDigest& theirs);
  void BeginPass(bool removals);
  void SendPage(bool last);
  void OnPageAnswered(const std::vector<uint64_t>& wanted);

  Task task_;
  State state_ = State::kAwaitsDigest;
  int spare_digests_ = 8;  // so many more may rule out no bucket
  RetainedRange range_;    // of the page
  std::optional<RangeReader> reader_;
  std::vector<mqtt::MessagePtr> page_;
};

}  // namespace skein::shard::retained

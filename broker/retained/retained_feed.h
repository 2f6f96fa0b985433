// Retained messages for the other nodes of the cluster.
//
// Purpose: every node holds all retained messages. A publish that is retained goes to all of them
// (Forwarder::PlanRetained), and its acknowledgement waits for their disks. When a link comes up,
// and regularly from then on, one shard of each node tells the peer a digest; who receives one that
// differs from its own sends all that it has in the buckets that differ, and the receiver keeps
// what it knows better: see RetainedStore::Merge(). A node that has nothing is sent all
// removals, also those too old for a digest. The second digest on a link says that all
// which the first one showed to be missing has been sent. Thread: confined to the shard. Limits:
// one slice at a time and at most kWaiting messages wait for a peer's link; the rest is read when
// they have left. A bucket is sent again when it has differed kPatience times in a row, for a
// change may be under way, then ever less often: some differences stay, as between nodes with other
// limits.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "broker/shard/services.h"

namespace skein::shard::retained {

class RetainedFeed final : public Module, private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  static constexpr size_t kSlice = 64;
  static constexpr size_t kWaiting = 512;
  static constexpr uint32_t kPatience = 2;
  static constexpr uint32_t kLongestPatience = 64;
  // Nodes whose clocks differ by more do not compare.
  static constexpr TimeMs kClockSkewMs = 300'000;
  static constexpr TimeMs kWarnMs = 3'600'000;

  explicit RetainedFeed(Uses uses) : Uses(uses), tell_at_(NextTelling()) {
    if (cluster_.clustered()) env_.ports.retained->RememberExpired();
  }

  // What is retained, or removed, here without being published.
  void Announce(const mqtt::MessagePtr& message) { mail_.PostToPeers(RetainedChange{message}); }
  // What was published at another node and is retained there as written at that time. Returns the
  // number of the record that has to be durable.
  session::Lsn Retain(const mqtt::Message& message, TimeMs retained_at);
  void OnPeerUp(NodeNumber peer) override;
  void OnPeerDown(NodeNumber peer) override;

  // One slice for each peer, and digests when it is time. True if there is more that need not wait.
  bool OnTurn() override;
  TimeMs NextWake() const override { return tell_at_; }

  // What a peer says.
  void OnMail(ShardAddress /*from*/, const RetainedChange& change);
  void OnMail(ShardAddress from, const RetainedDigestMail& digest);

 private:
  // What is sent to a peer: all in some buckets.
  struct Snapshot {
    NodeNumber peer = 0;
    RetainedBuckets buckets;
    bool repair = false;                    // not: what was missed while the link was down
    std::vector<mqtt::MessagePtr> removed;  // told first
    std::unique_ptr<RetainedReader> reader;
  };
  // What was found of a peer that is up.
  struct Comparison {
    bool first = true;    // of this link
    bool awaited = true;  // what this node has missed is still to come
    std::array<uint32_t, routing::kRetainedBuckets> times{};  // it differed, one after the other
  };

  TimeMs NextTelling() const {
    const bool tells =
        cluster_.clustered() && env_.options.id == 0 && env_.options.digest_interval_ms > 0;
    return tells ? env_.now + env_.options.digest_interval_ms : kNever;
  }
  bool Sends(NodeNumber peer) const;
  // It should have come by itself: long ago, and no link was down or broke since it was written.
  bool IsLate(const mqtt::Message& message) const;
  void TellDigest(NodeNumber peer);
  void TellDigests();
  void NoteAwaited();
  void WarnOfForgotten();
  void Send(NodeNumber peer, const RetainedBuckets& buckets, bool repair);
  void Merge(const mqtt::MessagePtr& message, bool repair);
  // False: it is done.
  bool Slice(Snapshot* snapshot, bool* more);

  TimeMs tell_at_;
  std::deque<Snapshot> snapshots_;
  std::vector<std::unique_ptr<Comparison>> comparisons_;  // by NodeNumber; null: it is not up
  TimeMs links_changed_at_ = 0;
  TimeMs forgotten_until_ = 0;  // as the last warning has it
  TimeMs warn_at_ = 0;          // not before
  std::vector<mqtt::MessagePtr> found_;
};

}  // namespace skein::shard::retained

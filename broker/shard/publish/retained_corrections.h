// Sends the stored value of each topic in OutdatedTopics to the subscribers that lack it.
//
// Purpose: a correction is a late part of a subscription's replay. It has the retain flag, and an
// empty payload if the value was deleted. A partition that is handed over takes its topics along.
// A node that fails cannot, so the next owner looks at the recent writes instead.
// Thread: confined to the shard. Limits: kTopicsATurn, and one read of the store at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/acks/dedup_window.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/retained/outdated_topics.h"

namespace skein::shard::retained {

class RetainedCorrections final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Postbox, SessionTable, SubscriptionTable> {
 public:
  static constexpr size_t kTopicsATurn = 256;
  // The partitions of a failed node are loaded one by one, and share the walks over recent writes.
  static constexpr TimeMs kReviewPauseMs = 250;
  // A write has its publisher's time, and the loss of an owner has this node's.
  static constexpr TimeMs kClockMarginMs = 100;

  RetainedCorrections(Uses uses, OutdatedTopics* outdated, publish::Fanout* fanout,
                      const publish::DedupWindow* window)
      : Uses(uses), outdated_(*outdated), fanout_(*fanout), window_(*window) {}

  bool OnTurn() override {
    if (ReviewAt() <= env_.now) ReviewRecentWrites();
    if (outdated_.sweep_at() <= env_.now) outdated_.Sweep();
    return (reader_ != nullptr || outdated_.next_at() <= env_.now) && Run();
  }
  TimeMs NextWake() const override {
    return std::min(
        {ReviewAt(), outdated_.sweep_at(), reader_ != nullptr ? kNever : outdated_.next_at()});
  }

  // A shard that stops queues its corrections without their usual wait.
  void BeginStop() { outdated_.BeginStop(); }
  bool idle() const { return reader_ == nullptr && outdated_.next_at() == kNever; }

  // Call when the partition is not served any more. If the hand-over fails, call Resume().
  void HandOver(session::PartitionId partition, NodeNumber heir);
  void Resume(session::PartitionId partition);
  void OnMail(ShardAddress from, RetainedOwed owed);
  // Call before ClusterMap hears that the partition's owner is unreachable or has been replaced.
  void OnOwnerLost(session::PartitionId partition);
  void OnPeerDown(NodeNumber peer) override;
  void OnPartitionLoaded(session::PartitionId partition) override;
  bool DelaysHandover(session::PartitionId partition) override {
    return to_review_.ids().Has(partition);
  }

 private:
  // An owner has ended while it served a partition.
  struct Loss {
    TimeMs at = 0;
    uint32_t servings = 0;  // see PartitionView; if it has grown, another owner has come between
  };

  TimeMs ReviewAt() const {
    return outdated_.cut_off().empty() && to_review_.empty() ? kNever : review_from_;
  }
  // Lists the topics whose last write a session may lack after a node's failure.
  void ReviewRecentWrites();
  // Returns when the connections began that have ended with a node, by their sessions' tokens.
  absl::flat_hash_map<uint64_t, TimeMs> TakeCutOff();
  // For a subscription with QoS 1 or 2.
  bool MayLack(session::PartitionId partition, const RecentWrites::Write& write) const;
  bool Run();
  // stored: null if nothing is retained.
  void Correct(mqtt::MessagePtr stored);

  OutdatedTopics& outdated_;
  publish::Fanout& fanout_;
  const publish::DedupWindow& window_;
  std::map<session::PartitionId, Loss> losses_;  // of partitions that may come here
  std::map<NodeNumber, TimeMs> down_at_;
  // The partitions of the next review, with Loss::at; 0: their owner has not failed.
  PerPartition<TimeMs> to_review_{partitions_};
  PerPartition<std::set<std::string>> moving_{partitions_};  // topics, until it is served here
  TimeMs review_from_ = 0;
  std::string topic_;
  std::unique_ptr<RetainedReader> reader_;  // of topic_; it wakes the shard when the disk is read
};

}  // namespace skein::shard::retained

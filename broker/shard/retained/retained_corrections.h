// Sends the stored value of each topic in OutdatedTopics to the subscribers that lack it.
//
// Purpose: a correction is a late part of a subscription's replay. It has the retain flag, and an
// empty payload if the value was deleted. A partition that is handed over takes its topics along.
// A node that fails cannot, so whoever loads the partition next holds the recent writes against
// KnownValues. So does an heir if any node fails during the hand-over, since the topics travel in
// mail. Thread: confined to the shard. Limits: kTopicsATurn, and one read of the store at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/known_values.h"
#include "broker/shard/retained/outdated_topics.h"
#include "broker/shard/retained/outlet.h"
#include "broker/shard/retained/unfinished_publishes.h"

namespace skein::shard::retained {

// A publish with the retain flag that is about to go to this shard's subscribers.
struct Delivery {
  const mqtt::MessagePtr& message;
  const DeliveryScope* scope = nullptr;  // null: for every session that matches
  DedupId dedup = {};
  bool is_duplicate = false;  // some of this shard's sessions have had it
  const routing::SubscriptionTable::Matches& matches;
};

class RetainedCorrections final
    : public Module,
      private Uses<Env, ClusterMap, Partitions, Postbox, SessionTable, SubscriptionTable> {
 public:
  static constexpr size_t kTopicsATurn = 256;
  // The partitions of a failed node are loaded one by one, and share the walks over recent writes.
  // Another shard may also still be retaining that node's last writes.
  static constexpr TimeMs kReviewPauseMs = 250;

  RetainedCorrections(Uses uses, OutdatedTopics* outdated, KnownValues* known,
                      UnfinishedPublishes* unfinished)
      : Uses(uses), outdated_(*outdated), known_(*known), unfinished_(*unfinished) {}

  void OnStart() override;
  void OnRecovered() override { review_from_ = env_.now; }
  // Returns true if more can be sent at once.
  bool Send(Outlet* outlet) {
    if (failures_at_ <= env_.now) ReviewFailures();
    if (ReviewAt() <= env_.now) ReviewRecentWrites();
    return (reader_ != nullptr || outdated_.next_at() <= env_.now || completes_) && Run(outlet);
  }
  TimeMs NextWake() const override {
    return std::min({failures_at_, ReviewAt(), reader_ != nullptr ? kNever : outdated_.next_at()});
  }
  // Call once a second.
  void Beat();

  void OnDelivering(const Delivery& delivery);
  // given: the partitions that have got a message with a deduplication id.
  void OnDelivered(const mqtt::Message& message, const DeliveryScope* scope, const DedupId& dedup,
                   const PartitionSet& given);

  // A shard that stops queues its corrections without their usual wait.
  void BeginStop();
  bool idle() const { return reader_ == nullptr && outdated_.next_at() == kNever && !completes_; }

  // Call when the partition is not served any more. If the hand-over fails, call Resume().
  void HandOver(session::PartitionId partition, NodeNumber heir);
  void Resume(session::PartitionId partition);
  void OnMail(ShardAddress from, RetainedOwed owed);
  // Call these before ClusterMap hears that the owner has been replaced, or is unreachable.
  void OnOwnerLost(session::PartitionId partition);
  void OnOwnerUnlinked(session::PartitionId partition);
  void OnPeerDown(NodeNumber peer) override;
  void OnPartitionLoaded(session::PartitionId partition) override;
  bool DelaysHandover(session::PartitionId partition) override {
    return HasFailed(partition) || failures_at_ != kNever;
  }

 private:
  // An owner has ended while it served a partition.
  struct Loss {
    TimeMs at = 0;
    uint32_t servings = 0;  // see PartitionView; if it has grown, another owner has come between
  };

  // A peer's link has ended, and mail may be lost.
  struct Failure {
    TimeMs at = 0;
    PartitionSet moving;  // they were between two owners, or had just come here
  };

  struct Move {
    NodeNumber heir = kNoNode;
    TimeMs at = 0;
  };

  void ScheduleFailures() { failures_at_ = std::min(failures_at_, env_.now + kReviewPauseMs); }
  void ReviewFailures();
  // The hand-over that has brought the partition counts as a failover.
  void DoubtInheritance(session::PartitionId partition);
  TimeMs ReviewAt() const {
    return outdated_.cut_off().empty() && to_review_.empty() ? kNever : review_from_;
  }
  // Lists the topics whose last write a session may lack after a node's failure.
  // leaving: a partition that is no longer served, but whose sessions are still here.
  void ReviewRecentWrites(std::optional<session::PartitionId> leaving = std::nullopt);
  // Returns since when sessions may have missed QoS 0, by their tokens.
  using Gaps = absl::flat_hash_map<uint64_t, OutdatedTopics::Gap>;
  Gaps TakeCutOff(std::optional<session::PartitionId> leaving);
  // A failure concerns no earlier write.
  TimeMs RecentSince(session::PartitionId partition) const;
  void ReviewKnownValues(const Gaps& gaps);
  // Calls visit(session, granted QoS) for the durable subscribers that a review can correct.
  template <class Visit>
  void ForEachDurable(std::string_view topic, Visit visit);
  // Returns true if the partition awaits a review because its last owner has failed.
  bool HasFailed(session::PartitionId partition) const;
  // For a subscription with QoS 1 or 2.
  bool MayLack(session::PartitionId partition, const RecentWrites::Write& write) const;
  void Adopt(session::PartitionId partition);
  bool Run(Outlet* outlet);
  void CompleteAll();
  // stored: null if nothing is retained.
  void Correct(mqtt::MessagePtr stored, Outlet* outlet);
  // Returns the subscriptions that are owed the value and can get it now.
  routing::Subscribers FindOwed(const mqtt::Message& stored, const OutdatedTopics::Entry& entry);

  OutdatedTopics& outdated_;
  KnownValues& known_;
  UnfinishedPublishes& unfinished_;
  std::map<NodeNumber, Failure> failures_;  // the recent ones, and those with `moving` partitions
  TimeMs failures_at_ = kNever;             // of their next review
  PerPartition<TimeMs> inherited_at_{partitions_};  // of those that came with a complete watermark
  std::map<session::PartitionId, Loss> losses_;     // of partitions that may come here
  // Their old owner has lost a link, or has ended, during the hand-over.
  PartitionSet cut_short_;
  std::map<session::PartitionId, Move> handed_over_;  // since the last review of a failure
  // The partitions of the next review, with the latest time at which their owner can have failed.
  PerPartition<TimeMs> to_review_{partitions_};
  PerPartition<std::set<std::string>> moving_{partitions_};  // topics, until it is served here
  TimeMs review_from_ = kNever;
  TimeMs restored_until_ = 0;  // see RecentWrites::Restore()
  bool completes_ = false;     // the shard stops, and has yet to call CompleteAll()
  routing::SubscriptionTable::Matches matches_;
  std::string topic_;
  std::unique_ptr<RetainedReader> reader_;  // of topic_; it wakes the shard when the disk is read
};

}  // namespace skein::shard::retained

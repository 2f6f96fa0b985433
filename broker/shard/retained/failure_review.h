// Lists the topics whose corrections or publishes may have ended with a node or a link.
//
// Purpose: a partition that is handed over takes its outdated topics along, in mail. A node that
// fails cannot send them, so whoever loads the partition next compares the recent writes with
// KnownValues. A hand-over counts as a failover if any link fails during it. Thread: confined to
// the shard. Limits: those of RecentWrites.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/known_values.h"
#include "broker/shard/retained/outdated_topics.h"
#include "broker/shard/retained/unfinished_publishes.h"

namespace skein::shard::retained {

class FailureReview
    : private Uses<Env, ClusterMap, Partitions, Postbox, SessionTable, SubscriptionTable> {
 public:
  // The partitions of a failed node are loaded one by one, and share the walks over recent writes.
  // Another shard may also still be retaining that node's last writes.
  static constexpr TimeMs kPauseMs = 250;

  FailureReview(Uses uses, OutdatedTopics* outdated, KnownValues* known,
                UnfinishedPublishes* unfinished)
      : Uses(uses), outdated_(*outdated), known_(*known), unfinished_(*unfinished) {}

  void OnStart() {
    restored_until_ = env_.ports.progress->recent_writes.Restore(env_.ports.retained);
  }
  void OnRecovered() { review_from_ = env_.now; }
  void OnTurn() {
    if (failures_at_ <= env_.now) ReviewFailures();
    if (ReviewAt() <= env_.now) ReviewRecentWrites();
  }
  TimeMs NextWake() const { return std::min(failures_at_, ReviewAt()); }
  // Call once a second.
  void Beat();

  // Call when the partition is not served any more. If the hand-over fails, call Resume().
  void HandOver(session::PartitionId partition, NodeNumber target);
  void Resume(session::PartitionId partition);
  void OnMail(RetainedOwed owed);
  // Call these before ClusterMap hears that the owner has been replaced, or is unreachable.
  void OnOwnerLost(session::PartitionId partition);
  void OnOwnerUnlinked(session::PartitionId partition);
  void OnPeerDown(NodeNumber peer);
  void OnPartitionLoaded(session::PartitionId partition);

  // Returns true if the partition awaits a review because its last owner has failed.
  bool HasFailedOver(session::PartitionId partition) const {
    return to_review_.ids().Has(partition);
  }
  // The same, or a link's failure awaits its review.
  bool AwaitsReview(session::PartitionId partition) const {
    return HasFailedOver(partition) || failures_at_ != kNever;
  }
  bool any_failed_over() const { return !to_review_.empty(); }
  // Returns true if the peer's link has ended unplanned in the last RecentWrites::kRecentMs.
  bool HasJustFailed(NodeNumber peer) const;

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
    NodeNumber target = kNoNode;
    TimeMs at = 0;
  };

  void ScheduleFailures() { failures_at_ = std::min(failures_at_, env_.now + kPauseMs); }
  void ReviewFailures();
  // The hand-over that has brought the partition counts as a failover.
  void TreatAsFailover(session::PartitionId partition);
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
  // For a subscription with QoS 1 or 2.
  bool MayLack(session::PartitionId partition, const RecentWrites::Write& write) const;
  void Adopt(session::PartitionId partition);

  OutdatedTopics& outdated_;
  KnownValues& known_;
  UnfinishedPublishes& unfinished_;
  std::map<NodeNumber, Failure> failures_;  // the recent ones, and those with `moving` partitions
  TimeMs failures_at_ = kNever;             // of their next review
  PerPartition<TimeMs> received_at_{partitions_};  // of those that came with a complete watermark
  std::map<session::PartitionId, Loss> losses_;    // of partitions that may come here
  // Their old owner has lost a link, or has ended, during the hand-over.
  PartitionSet cut_short_;
  std::map<session::PartitionId, Move> handed_over_;  // since the last review of a failure
  // The partitions of the next review, with the latest time at which their owner can have failed.
  PerPartition<TimeMs> to_review_{partitions_};
  PerPartition<std::set<std::string>> moving_{partitions_};  // topics, until it is served here
  TimeMs review_from_ = kNever;
  TimeMs restored_until_ = 0;  // see RecentWrites::Restore()
  routing::SubscriptionTable::Matches matches_;
};

}  // namespace skein::shard::retained

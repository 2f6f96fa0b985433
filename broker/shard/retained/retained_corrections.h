// Sends the stored value of a topic to the subscribers that may have an outdated one.
//
// Invariant: if a subscriber lacks a topic's stored value, and no publish is on its way to it, then
// IsPending() is true or will be once the node notices a failure. It stays true until the value is
// sent. In doubt a topic is listed, so an error costs a repeat and not a stale value. The simulator
// checks this at every tick (tests/sim/picture_watch.h). docs/adr/0058 has the rule and exceptions.
//   OutdatedTopics       the list, in memory
//   KnownValues          what a partition's log says about it
//   MissedWrites         lists the writes that have reached the node without their publish
//   FailureReview        rebuilds the list after a failure, and moves it with a partition
//   UnfinishedPublishes  lists the publishes of which a failed peer has sent only a part
// Thread: confined to the shard. Limits: kTopicsATurn, and one read of the store at a time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/failure_review.h"
#include "broker/shard/retained/known_values.h"
#include "broker/shard/retained/missed_writes.h"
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

class RetainedCorrections : private Uses<Env, ClusterMap, Partitions, Journal, Postbox,
                                         ConnectionTable, SessionTable, SubscriptionTable> {
 public:
  static constexpr size_t kTopicsATurn = 256;

  explicit RetainedCorrections(Uses uses)
      : Uses(uses),
        known_(uses),
        outdated_(uses, &known_),
        unfinished_(uses, &outdated_, &known_),
        failures_(uses, &outdated_, &known_, &unfinished_),
        missed_(uses, &outdated_, &failures_) {}

  // Each event goes to the part that it concerns.
  KnownValues& known() { return known_; }
  OutdatedTopics& outdated() { return outdated_; }
  UnfinishedPublishes& unfinished() { return unfinished_; }
  FailureReview& failures() { return failures_; }
  MissedWrites& missed() { return missed_; }

  void OnDelivering(const Delivery& delivery);
  // given: the partitions that have got a message with a deduplication id.
  void OnDelivered(const mqtt::Message& message, const DeliveryScope* scope, const DedupId& dedup,
                   const PartitionSet& given);
  void OnPartitionLeft(session::PartitionId partition);

  // Sends what is due. Returns true if more can be sent at once.
  bool Send(Outlet* outlet) {
    failures_.OnTurn();
    return (reader_ != nullptr || outdated_.next_at() <= env_.now || completes_) && Run(outlet);
  }
  TimeMs NextWake() const {
    return std::min(failures_.NextWake(), reader_ != nullptr ? kNever : outdated_.next_at());
  }
  // Call once a second.
  void Beat();
  // A shard that stops queues its corrections without their usual wait.
  void BeginStop();
  bool idle() const { return reader_ == nullptr && outdated_.next_at() == kNever && !completes_; }

  // Returns true if this shard has yet to decide whether the session gets the stored value.
  bool IsPending(std::string_view topic, const session::Session& session) const;
  void CheckEverything() const { outdated_.CheckEverything(/*is_reading=*/reader_ != nullptr); }

 private:
  bool Run(Outlet* outlet);
  void CompleteAll();
  // stored: null if nothing is retained.
  void Correct(mqtt::MessagePtr stored, Outlet* outlet);
  // Returns the subscriptions that may lack the value and can get it now.
  routing::Subscribers FindOutdated(const mqtt::Message& stored,
                                    const OutdatedTopics::Entry& entry);

  KnownValues known_;
  OutdatedTopics outdated_;
  UnfinishedPublishes unfinished_;
  FailureReview failures_;
  MissedWrites missed_;
  bool completes_ = false;  // the shard stops, and has yet to call CompleteAll()
  routing::SubscriptionTable::Matches matches_;
  std::string topic_;
  std::unique_ptr<RetainedReader> reader_;  // of topic_; it wakes the shard when the disk is read
};

}  // namespace skein::shard::retained

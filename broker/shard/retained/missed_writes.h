// Tells the shards about a retained write whose publish may not have reached their subscribers.
//
// Purpose: the shard that stores such a write is rarely the one with the subscribers. It tells the
// shards of its node that have a route for the topic. If a partition has no serving owner, it keeps
// the topic until one serves. Thread: confined to the shard. Limits: OutdatedTopics::kMostForQos0
// topics wait for an owner; the log reports further ones.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/failure_review.h"
#include "broker/shard/retained/outdated_topics.h"

namespace skein::shard::retained {

class MissedWrites : private Uses<Env, ClusterMap, Postbox> {
 public:
  MissedWrites(Uses uses, OutdatedTopics* outdated, const FailureReview* failures)
      : Uses(uses), outdated_(*outdated), failures_(*failures) {}

  // A comparison has brought the message.
  void OnLearnt(const mqtt::MessagePtr& message);
  // The message is stored, and will not be published after all.
  void OnWithheld(const mqtt::MessagePtr& message) { Report(message, true, Owners::kUnserved); }
  // Call before a publish is stored. If it is repeated, subscribers that have had it skip it.
  // from_client: this is the node of a client that repeats it.
  void OnRetaining(const mqtt::MessagePtr& message, const DedupId& dedup, bool from_client);
  // Call after a publish is stored.
  void OnRetained(const mqtt::MessagePtr& message) {
    if (outdated_.MayHaveRaced(*message)) Report(message, false, Owners::kNone);
  }
  // These partitions may never get the topic's last publish.
  void TellOwners(std::string_view topic, const PartitionSet& partitions);

  // What another shard of this node has reported.
  void OnMail(const RetainedChange& change);
  void OnTurn() {
    if (!waiting_.empty()) SendWaiting();
  }
  void OnPartitionLeft(session::PartitionId partition) { left_at_[partition] = env_.now; }
  // From now on a topic does not wait until its partition's owner serves.
  void BeginStop() { seen_version_ = 0; }
  // Returns true if the topic waits for an owner of the partition.
  bool Has(std::string_view topic, session::PartitionId partition) const {
    return waiting_.contains({partition, std::string(topic)});
  }

 private:
  // The partitions with subscribers whose owner is told, too.
  enum class Owners : uint8_t {
    kNone,
    kUnserved,
    kUnservedOrCutOff,  // also those behind a link that has just failed
    kAll,
  };

  // lost: no queue and no outbox has the publish for this node's sessions.
  void Report(const mqtt::MessagePtr& message, bool lost, Owners owners);
  bool IsAmong(Owners owners, session::PartitionId partition) const;
  void SendWaiting();

  OutdatedTopics& outdated_;
  const FailureReview& failures_;
  const TimeMs started_at_ = env_.now;
  routing::RouteTable::Matches matches_;
  std::set<std::pair<session::PartitionId, std::string>> waiting_;  // with the topics
  uint64_t seen_version_ = 0;                       // of the ClusterMap, at the last SendWaiting()
  std::map<session::PartitionId, TimeMs> left_at_;  // when each last left this shard
};

}  // namespace skein::shard::retained

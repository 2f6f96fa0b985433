// Which retained values the durable sessions of a partition are known to have.
//
// Purpose: OutdatedTopics ends with its process. These entries of the partition's log tell the next
// process or owner which values to send again (docs/adr/0058). The sessions have every value that
// was written before the partition's watermark, except for the topics that are listed. A listed
// topic names the content of its last message if that must not be repeated. Thread: confined to the
// shard. Limits: kMostBytes of topics; beyond them every watermark moves to the present.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::retained {

class KnownValues : private Uses<Env, ClusterMap, Partitions, Journal> {
 public:
  // A watermark is kLagMs old when it is written. By then a value has been delivered or corrected.
  static constexpr TimeMs kLagMs = 10'000;
  // Nobody knows what the sessions were given before the first one, so that lags only so much.
  static constexpr TimeMs kFirstLagMs = 1'000;
  static constexpr TimeMs kAdvanceMs = 5'000;
  static constexpr size_t kMostBytes = size_t{32} << 20;

  explicit KnownValues(Uses uses) : Uses(uses) {}

  // Only a partition with a durable subscription has a watermark.
  void OnSubscribed(const session::Session& session) {
    if (session.recorded() && !parts_.ids().Has(session.key.partition))
      Begin(session.key.partition);
  }
  // A message with the retain flag that must not be repeated: QoS 2, or a will.
  void OnDeliveredOnce(const mqtt::Message& message, const PartitionSet& partitions);
  // Any other message with the retain flag. scope: null means all partitions.
  void OnDelivered(const mqtt::Message& message, const DeliveryScope* scope);
  // One session of the partition gets the stored value, or an earlier message again.
  void OnReplayed(const mqtt::Message& stored, session::PartitionId partition);
  // The partition's sessions may lack the stored value, whatever they were given before.
  void Invalidate(std::string_view topic, session::PartitionId partition) {
    Put(topic, partition, kUnknownContent);
  }
  // The sessions may lack the stored value, unless it is the last that they were given.
  void MarkPending(std::string_view topic, session::PartitionId partition) {
    Put(topic, partition, ListedContent(topic, partition));
  }
  // Returns true if a watermark may pass the topic's value before it is corrected.
  bool IsOld(std::string_view topic) const {
    return !parts_.empty() && env_.ports.retained->WrittenAt(topic) + kLagMs / 2 < env_.now;
  }

  // Returns kNever if the partition has no watermark.
  TimeMs WatermarkOf(session::PartitionId partition) const;
  // Returns true if this content is the last that the partition's sessions were given.
  bool Has(const mqtt::Message& message, session::PartitionId partition) const;
  // Returns true if the last content that they were given is known.
  bool HasAny(std::string_view topic, session::PartitionId partition) const {
    return ListedContent(topic, partition) != kUnknownContent;
  }
  using Visit = std::function<void(const std::string& topic, const PartitionSet& partitions)>;
  void ForEachTopic(const Visit& visit) const;

  // The partition leaves or stops as planned, so its next owner need not send anything again.
  // heir: kNoNode if this node stops.
  void Complete(session::PartitionId partition, NodeNumber heir);
  // Returns true if the partition has a watermark, and no owner has handed it to this process.
  // Call it before Reopen().
  bool HasOutlivedItsOwner(session::PartitionId partition) const {
    return WatermarkOf(partition) != kNever &&
           !WasHandedOver(partition, parts_.Find(partition)->heir);
  }
  // Call when the partition is loaded, or a hand-over has failed. Returns true if it has a
  // watermark, and its last owner has not completed it.
  bool Reopen(session::PartitionId partition);

  // Keeps the watermarks while the corrections that follow from them are sent.
  void Pause() { advance_at_ = env_.now + kLagMs; }
  // Call once a second. Returns false if kMostBytes has been reached since the last call.
  bool Beat();
  void RestoreStoredEntry(session::PartitionId partition, const session::StoredEntry& stored);
  void OnPartitionLeft(session::PartitionId partition);

 private:
  static constexpr uint64_t kUnknownContent = 0;

  struct Part {
    TimeMs watermark = kNever;  // kNever: it is not written yet
    bool complete = false;
    NodeNumber heir = kNoNode;
  };
  struct Value {
    session::PartitionId partition;
    uint64_t content;
    TimeMs listed_at;
  };

  // Returns true if this process was the target of the hand-over. If it has never seen the
  // partition served, it has replaced that process.
  bool WasHandedOver(session::PartitionId partition, NodeNumber heir) const;
  uint64_t ListedContent(std::string_view topic, session::PartitionId partition) const;
  void Begin(session::PartitionId partition);
  void SetWatermark(session::PartitionId partition, TimeMs watermark);
  void Put(std::string_view topic, session::PartitionId partition, uint64_t content);
  // Returns true if the topic was not listed with this content.
  bool List(std::string_view topic, const Value& value);
  void UnlistIf(const std::function<bool(const Value&)>& is_over);
  void EraseEntry(std::string_view topic, session::PartitionId partition);
  void AdvanceTo(TimeMs watermark, const PartitionSet& partitions);

  PerPartition<Part> parts_{partitions_};
  absl::flat_hash_map<std::string, absl::InlinedVector<Value, 1>> topics_;
  size_t bytes_ = 0;
  TimeMs advance_at_ = 0;
  bool overflowed_ = false;
};

}  // namespace skein::shard::retained

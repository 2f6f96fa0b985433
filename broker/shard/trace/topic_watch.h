// The topics that are being published to on one node, with their newest messages.
//
// Purpose: the data of the live topic tree. Its size depends on the number of topics and not on the
// message rate, so a reader that asks once a second misses no topic. Owner: TopicWatches and the
// shards' tracers. Thread: any; one lock. Limits: kMessagesATopic, kPayloadBytes of each, and
// kMaxBytes in all; beyond that the topic that has been quiet longest is evicted, and counted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/shard/trace/watch.h"

namespace skein::trace {

struct WatchedMessage {
  static WatchedMessage Of(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                           size_t most_payload, size_t most_properties);
  // Its size in memory, and as JSON.
  size_t EstimateBytes() const;

  uint64_t number = 0;  // ascends over all topics of the watch
  TimeMs time = 0;
  Qos qos = Qos::kAtMostOnce;
  bool retain = false;
  size_t payload_bytes = 0;
  std::string payload;         // the first kPayloadBytes
  std::string client_id = {};  // of the publisher; empty: it is not known
  std::string user_name = {};
  // As mqtt::Message has them; nothing: they are larger than kPayloadBytes.
  std::optional<std::string> properties = {};
  uint32_t expiry_seconds = mqtt::Message::kNoExpiry;
};

struct WatchedTopic {
  std::string topic;
  uint64_t count = 0;                    // all messages since the topic entered the watch
  std::vector<WatchedMessage> messages;  // oldest first; never empty
};

struct TopicChanges {
  std::vector<WatchedTopic> topics;
  uint64_t last = 0;     // pass this as `after` to the next Read()
  uint64_t evicted = 0;  // since the watch began
};

class TopicWatch final : public Watch {
 public:
  static constexpr size_t kMessagesATopic = 5;
  static constexpr size_t kPayloadBytes = 1'024;
  // If the filter has no wildcard. A rule can then be tried on the whole message.
  static constexpr size_t kOneTopicPayloadBytes = 64u << 10;
  // One Read() may return this much, and the result has to fit into an answer to another node.
  static constexpr size_t kMaxBytes = 4u << 20;

  // Numbers begin above those of any earlier watch, so a reader's `after` stays valid.
  explicit TopicWatch(TimeMs now) : last_(static_cast<uint64_t>(now) << 16) {}

  void OnPublished(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                   std::string_view filter) override {
    Add(message, now, publisher, filter == message.topic() ? kOneTopicPayloadBytes : kPayloadBytes);
  }
  void Add(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher = {},
           size_t payload_bytes = kPayloadBytes);
  // The topics that have messages with a number above `after`, with only those messages.
  TopicChanges Read(uint64_t after) const;

 private:
  using Topics = std::list<WatchedTopic>;

  mutable Mutex mutex_;
  Topics topics_ ABSL_GUARDED_BY(mutex_);  // by their newest message, oldest first
  absl::flat_hash_map<std::string_view, Topics::iterator> index_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_ ABSL_GUARDED_BY(mutex_);
  uint64_t evicted_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::trace

#include "broker/shard/trace/topic_watch.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace skein::trace {
namespace {

constexpr size_t kWatchOverheadBytes = 128;

// Estimates the topic's size in memory, and as JSON.
size_t WatchedBytes(const WatchedTopic& topic) {
  size_t bytes = kWatchOverheadBytes + topic.topic.size();
  for (const WatchedMessage& message : topic.messages)
    bytes += message.EstimateBytes();
  return bytes;
}

}  // namespace

WatchedMessage WatchedMessage::Of(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                                  size_t most_payload, size_t most_properties) {
  WatchedMessage watched{0,
                         now,
                         message.qos(),
                         message.retain(),
                         message.payload().size(),
                         std::string(message.payload().substr(0, most_payload))};
  watched.client_id = publisher.client_id;
  watched.user_name = publisher.user_name;
  if (message.properties().size() <= most_properties) watched.properties = message.properties();
  watched.expiry_seconds = message.expiry_seconds();
  return watched;
}

size_t WatchedMessage::EstimateBytes() const {
  constexpr size_t kEscapedBytes = 6;  // of a control character
  return kWatchOverheadBytes + payload.size() + client_id.size() + user_name.size() +
         (properties ? kEscapedBytes * properties->size() : 0);
}

void TopicWatch::Add(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                     size_t payload_bytes) {
  WatchedMessage watched =
      WatchedMessage::Of(message, now, publisher, payload_bytes, kPayloadBytes);
  MutexLock lock(mutex_);
  if (const auto found = index_.find(message.topic()); found != index_.end()) {
    bytes_ -= WatchedBytes(*found->second);
    topics_.splice(topics_.end(), topics_, found->second);
  } else {
    topics_.emplace_back().topic = message.topic();
    index_.emplace(topics_.back().topic, std::prev(topics_.end()));
  }
  WatchedTopic& topic = topics_.back();
  ++topic.count;
  watched.number = ++last_;
  if (topic.messages.size() == kMessagesATopic) topic.messages.erase(topic.messages.begin());
  topic.messages.push_back(std::move(watched));
  bytes_ += WatchedBytes(topic);
  for (; bytes_ > kMaxBytes; ++evicted_) {
    bytes_ -= WatchedBytes(topics_.front());
    index_.erase(topics_.front().topic);
    topics_.pop_front();
  }
}

TopicChanges TopicWatch::Read(uint64_t after) const {
  MutexLock lock(mutex_);
  if (after > last_) after = 0;  // `after` is from a process with another clock
  TopicChanges changes{{}, last_, evicted_};
  const auto is_new = [after](const WatchedMessage& message) { return message.number > after; };
  for (auto each = topics_.rbegin(); each != topics_.rend() && is_new(each->messages.back());
       ++each) {
    const auto first = std::find_if(each->messages.begin(), each->messages.end(), is_new);
    changes.topics.push_back({each->topic, each->count, {first, each->messages.end()}});
  }
  return changes;
}

}  // namespace skein::trace

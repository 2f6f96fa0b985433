#include "broker/shard/trace/topic_watch.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace skein::trace {
namespace {

// Estimates the topic's size in memory, and as JSON.
size_t WatchedBytes(const WatchedTopic& topic) {
  constexpr size_t kOverheadBytes = 128;
  constexpr size_t kEscapedBytes = 6;  // of a control character
  size_t bytes = kOverheadBytes + topic.topic.size();
  for (const WatchedMessage& message : topic.messages) {
    bytes += kOverheadBytes + message.payload.size() + message.client_id.size();
    if (message.properties) bytes += kEscapedBytes * message.properties->size();
  }
  return bytes;
}

}  // namespace

void TopicWatch::Add(const mqtt::Message& message, TimeMs now, std::string_view client_id,
                     size_t payload_bytes) {
  WatchedMessage watched{0,
                         now,
                         message.qos(),
                         message.retain(),
                         message.payload().size(),
                         std::string(message.payload().substr(0, payload_bytes))};
  watched.client_id = client_id;
  if (message.properties().size() <= kPayloadBytes) watched.properties = message.properties();
  watched.expiry_seconds = message.expiry_seconds();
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

#include "broker/shard/topology/recent_writes.h"

#include <algorithm>
#include <utility>

namespace skein::shard {

void RecentWrites::Add(const mqtt::Message& message, Source source) {
  const TimeMs at = message.received_at();
  Entry entry{std::string(message.topic()), {at, source, message.client_hash(), message.qos()}};
  const MutexLock lock(mutex_);
  // The old values that a comparison brings push out no recent write.
  if (!entries_.empty() && at + kKeptMs < entries_.back().write.at) return;
  bytes_ += entry.bytes();
  entries_.push_back(std::move(entry));
  for (; bytes_ > kMostBytes || entries_.front().write.at + kKeptMs < at; entries_.pop_front()) {
    bytes_ -= entries_.front().bytes();
    forgotten_until_ = std::max(forgotten_until_, entries_.front().write.at);
  }
}

RecentWrites::Topics RecentWrites::Since(TimeMs since) const {
  Topics topics;
  std::deque<Entry> entries;  // a copy, so that the other shards do not wait for the map
  {
    const MutexLock lock(mutex_);
    entries = entries_;
    topics.whole = forgotten_until_ < since;
  }
  for (auto& [topic, write] : entries) {
    if (write.at < since) continue;
    Write& last = topics.last.try_emplace(std::move(topic), write).first->second;
    const bool contested = last.contested || last.client_hash != write.client_hash;
    if (write.at > last.at) last = write;
    last.contested = contested;
  }
  return topics;
}

}  // namespace skein::shard

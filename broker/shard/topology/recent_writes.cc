#include "broker/shard/topology/recent_writes.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "broker/base/hash.h"

namespace skein::shard {

uint64_t RecentWrites::FingerprintOf(const mqtt::Message& publish) {
  return StableHash(publish.payload(), static_cast<uint64_t>(publish.received_at()));
}

TimeMs RecentWrites::Restore(RetainedStore* store) {
  const MutexLock lock(mutex_);
  if (restored_until_ != kNever) return restored_until_;
  for (RetainedWrite& write : store->TakeLastWrites())
    Append({std::move(write.topic), {.at = write.at, .qos = write.qos}});
  return restored_until_ = last_at_;
}

void RecentWrites::Add(const mqtt::Message& message, Source source) {
  Entry entry{std::string(message.topic()), {message.received_at(), source, message.qos()}};
  const MutexLock lock(mutex_);
  Append(std::move(entry));
}

void RecentWrites::AddIfRoom(const mqtt::Message& message, Source source) {
  Entry entry{std::string(message.topic()), {message.received_at(), source, message.qos()}};
  const MutexLock lock(mutex_);
  if (bytes_ + entry.bytes() <= kMostBytes) return Append(std::move(entry));
  forgotten_until_ = std::max(forgotten_until_, entry.write.at);
}

void RecentWrites::Append(Entry entry) {
  last_at_ = std::max(last_at_, entry.write.at);
  bytes_ += entry.bytes();
  entries_.push_back(std::move(entry));
  for (; bytes_ > kMostBytes; entries_.pop_front()) {
    bytes_ -= entries_.front().bytes();
    forgotten_until_ = std::max(forgotten_until_, entries_.front().write.at);
  }
}

RecentWrites::Topics RecentWrites::Since(TimeMs since) const {
  Topics topics;
  std::vector<Entry> entries;  // a copy, so that the other shards do not wait for the map
  {
    const MutexLock lock(mutex_);
    std::copy_if(entries_.begin(), entries_.end(), std::back_inserter(entries),
                 [since](const Entry& entry) { return entry.write.at >= since; });
    topics.whole = forgotten_until_ < since;
  }
  for (auto& [topic, write] : entries) {
    Write& last = topics.last.try_emplace(std::move(topic), write).first->second;
    if (write.at >= last.at) last = write;  // a late will has the time of its status
  }
  return topics;
}

TimeMs RecentWrites::last_at() const {
  const MutexLock lock(mutex_);
  return last_at_;
}

}  // namespace skein::shard

#include "storage/log/stamped_retained_store.h"

#include <algorithm>

#include "broker/routing/retained_scan.h"

namespace skein::storage {

shard::RetainedStore::PutResult StampedRetainedStore::Put(const mqtt::MessagePtr& message) {
  const std::string key = routing::EncodeRetainedKey(message->topic());
  mqtt::MessagePtr replaced;  // freed after the lock
  MutexLock lock(mutex_);
  tombstones_.set_most_bytes(kLastWritesBytes);  // no other node can bring a message back
  return StoreStamped(key, message, RetainedRoom::Source::kClient, &replaced);
}

shard::RetainedStore::PutResult StampedRetainedStore::PutLatest(mqtt::MessagePtr* message) {
  const std::string key = routing::EncodeRetainedKey((*message)->topic());
  mqtt::MessagePtr replaced;
  MutexLock lock(mutex_);
  const RetainedStamp last = StampOf(key);
  if ((*message)->received_at() <= last.time) *message = (*message)->ReceivedAt(last.time + 1);
  return StoreStamped(key, *message, RetainedRoom::Source::kClient, &replaced);
}

shard::RetainedStore::PutResult StampedRetainedStore::Merge(const mqtt::MessagePtr& message,
                                                            TimeMs now) {
  const std::string key = routing::EncodeRetainedKey(message->topic());
  mqtt::MessagePtr replaced;
  MutexLock lock(mutex_);
  if (RetainedStamp::Of(*message) <= StampOf(key)) return PutResult::kOlder;
  const bool ended = message->payload().empty()
                         ? !tombstones_.WouldKeep(key, message->received_at())
                         : message->expired(now);
  if (ended && !FindStamp(key)) return PutResult::kOlder;
  return StoreStamped(key, message, RetainedRoom::Source::kPeer, &replaced);
}

void StampedRetainedStore::RememberExpired() {
  MutexLock lock(mutex_);
  remembers_expired_ = true;
}

bool StampedRetainedStore::Holds(const mqtt::Message& message) const {
  const std::string key = routing::EncodeRetainedKey(message.topic());
  const uint32_t tie = RetainedStamp::Of(message).tie;
  MutexLock lock(mutex_);
  return FindStamp(key).value_or(RetainedStamp()).tie == tie;
}

TimeMs StampedRetainedStore::WrittenAt(std::string_view topic) const {
  const std::string key = routing::EncodeRetainedKey(topic);
  MutexLock lock(mutex_);
  return StampOf(key).time;
}

TimeMs StampedRetainedStore::RemovedBy(std::string_view topic) const {
  const std::string key = routing::EncodeRetainedKey(topic);
  MutexLock lock(mutex_);
  return std::max(StampOf(key).time, tombstones_.forgotten_until());
}

class StampedRetainedStore::RemovalReader final : public shard::RetainedReader {
 public:
  explicit RemovalReader(const StampedRetainedStore* store) : store_(*store) {}

  void StartAfter(std::string_view topic) override { key_ = routing::EncodeRetainedKey(topic); }
  Result Read(TimeMs /*now*/, size_t limit, std::vector<mqtt::MessagePtr>* out) override {
    MutexLock lock(store_.mutex_);
    return store_.tombstones_.ReadAfter(&key_, limit, out) ? Result::kMore : Result::kDone;
  }

 private:
  const StampedRetainedStore& store_;
  std::string key_;
};

std::unique_ptr<shard::RetainedReader> StampedRetainedStore::OpenRemovals() const {
  return std::make_unique<RemovalReader>(this);
}

shard::RetainedDigest StampedRetainedStore::Digest(TimeMs now) {
  MutexLock lock(mutex_);
  return sums_.AsOf(now);
}

shard::RetainedStore::Stats StampedRetainedStore::stats() const {
  MutexLock lock(mutex_);
  return {
      room_.messages(),     room_.bytes(),     room_.refused(),     tombstones_.forgotten_until(),
      room_.max_messages(), room_.max_bytes(), tombstones_.bytes(), Tombstones::kMostBytes};
}

void StampedRetainedStore::SetLimits(const Limits& limits) {
  MutexLock lock(mutex_);
  room_.SetLimits(limits);
}

uint64_t StampedRetainedStore::BytesOf(std::string_view holder) const {
  MutexLock lock(mutex_);
  return room_.BytesOf(holder);
}

bool StampedRetainedStore::WouldExceed(const mqtt::Message& message, uint64_t bytes) const {
  if (message.payload().empty()) return false;
  const std::string key = routing::EncodeRetainedKey(message.topic());
  MutexLock lock(mutex_);
  return room_.WouldExceed(RetainedCharge::Of(message), ChargeOf(key), bytes);
}

RetainedStamp StampedRetainedStore::StampOf(const std::string& key) const {
  if (const std::optional<RetainedStamp> stamp = FindStamp(key)) return *stamp;
  return {tombstones_.Find(key).value_or(0), 0};
}

shard::RetainedStore::PutResult StampedRetainedStore::StoreStamped(const std::string& key,
                                                                   const mqtt::MessagePtr& message,
                                                                   RetainedRoom::Source source,
                                                                   mqtt::MessagePtr* replaced) {
  const PutResult result = message->payload().empty()
                               ? Remove(key, message->received_at(), replaced)
                               : Store(key, message, source, replaced);
  if (result == PutResult::kStored) tombstones_.Erase(key);
  return result;
}

}  // namespace skein::storage

// See retained_store.h.
#include "storage/memory/retained_store.h"

#include <optional>

#include "broker/routing/retained_scan.h"
#include "storage/log/last_writes.h"

namespace skein::storage {

using routing::RetainedScan;

MemoryRetainedStore::MemoryRetainedStore(const Limits& limits) : StampedRetainedStore(limits) {}

RetainedCharge MemoryRetainedStore::ChargeOf(const std::string& key) const {
  const auto entry = messages_.find(key);
  return entry == messages_.end() ? RetainedCharge() : RetainedCharge::Of(*entry->second);
}

std::optional<RetainedStamp> MemoryRetainedStore::FindStamp(const std::string& key) const {
  if (const auto entry = messages_.find(key); entry != messages_.end())
    return RetainedStamp::Of(*entry->second);
  return std::nullopt;
}

shard::RetainedStore::PutResult MemoryRetainedStore::Remove(const std::string& key,
                                                            std::optional<TimeMs> tombstone,
                                                            mqtt::MessagePtr* replaced) {
  if (const auto entry = messages_.find(key); entry != messages_.end())
    *replaced = Replace(entry, mqtt::MessagePtr());
  if (tombstone) tombstones_.Set(key, *tombstone);
  return PutResult::kRemoved;
}

shard::RetainedStore::PutResult MemoryRetainedStore::Store(const std::string& key,
                                                           const mqtt::MessagePtr& message,
                                                           RetainedRoom::Source source,
                                                           mqtt::MessagePtr* replaced) {
  auto entry = messages_.find(key);
  const bool known = entry != messages_.end();
  const auto before = known ? std::optional(RetainedCharge::Of(*entry->second)) : std::nullopt;
  if (!room_.Admits(RetainedCharge::Of(*message), before, source)) return PutResult::kFull;
  if (!known) entry = messages_.try_emplace(key).first;
  *replaced = Replace(entry, message);
  return PutResult::kStored;
}

class MemoryRetainedStore::Reader : public shard::RetainedReader {
 public:
  Reader(MemoryRetainedStore* store, std::string_view topic_filter)
      : store_(*store),
        scan_(topic_filter.empty() ? RetainedScan() : RetainedScan(topic_filter)),
        cursor_(scan_.first_key()) {}

  void StartAfter(std::string_view topic) override {
    cursor_ = std::max(cursor_, routing::EncodeRetainedKey(topic) + '\0');
  }

  Result Read(TimeMs now, size_t limit, std::vector<mqtt::MessagePtr>* out) override {
    size_t found = 0;
    MutexLock lock(store_.mutex_);
    Messages& messages = store_.messages_;
    auto entry = messages.lower_bound(cursor_);
    for (size_t step = 0; step < kMaxSteps; ++step, ++examined_) {
      if (entry == messages.end()) return Result::kDone;
      if (found == limit) break;
      switch (scan_.Check(entry->first, &cursor_)) {
        case RetainedScan::Step::kMatch:
          if (!entry->second->expired(now)) {
            out->push_back(entry->second);
            ++found;
          }
          ++entry;
          break;
        case RetainedScan::Step::kSeek:
          entry = messages.lower_bound(cursor_);
          break;
        case RetainedScan::Step::kDone:
          return Result::kDone;
      }
    }
    if (entry == messages.end()) return Result::kDone;
    cursor_ = entry->first;
    return Result::kMore;
  }

 private:
  MemoryRetainedStore& store_;
  const RetainedScan scan_;
  std::string cursor_;  // where to go on
};

std::unique_ptr<shard::RetainedReader> MemoryRetainedStore::Open(std::string_view topic_filter,
                                                                 std::function<void()> /*wake*/) {
  return std::make_unique<Reader>(this, topic_filter);
}

bool MemoryRetainedStore::Sweep(TimeMs now, size_t max_steps) {
  std::vector<mqtt::MessagePtr> dropped;  // freed after the lock
  MutexLock lock(mutex_);
  sums_.AsOf(now);
  while (dropped.size() < max_steps && !expiries_.empty() && expiries_.begin()->first <= now) {
    const auto entry = messages_.find(expiries_.begin()->second);
    if (remembers_expired_) tombstones_.Set(entry->first, entry->second->received_at());
    dropped.push_back(Replace(entry, mqtt::MessagePtr()));
  }
  return !expiries_.empty() && expiries_.begin()->first <= now;
}

std::vector<shard::RetainedWrite> MemoryRetainedStore::TakeLastWrites() {
  MutexLock lock(mutex_);
  std::string key;
  std::vector<mqtt::MessagePtr> removals;
  tombstones_.ReadAfter(&key, tombstones_.size(), &removals);
  LastWrites writes;
  for (const mqtt::MessagePtr& removal : removals)
    writes.Add(*removal);
  for (const auto& each : messages_)
    writes.Add(*each.second);
  return writes.Take();
}

mqtt::MessagePtr MemoryRetainedStore::Replace(Messages::iterator entry, mqtt::MessagePtr message) {
  mqtt::MessagePtr before = std::move(entry->second);
  if (before) {
    room_.Remove(RetainedCharge::Of(*before));
    sums_.Flip(entry->first, RetainedStamp::Of(*before), before->expires_at());
    if (before->has_expiry()) expiries_.erase({before->expires_at(), entry->first});
  }
  if (!message) {
    messages_.erase(entry);
    return before;
  }
  room_.Add(RetainedCharge::Of(*message));
  sums_.Flip(entry->first, RetainedStamp::Of(*message), message->expires_at());
  if (message->has_expiry()) expiries_.emplace(message->expires_at(), entry->first);
  entry->second = std::move(message);
  return before;
}

}  // namespace skein::storage

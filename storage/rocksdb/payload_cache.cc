#include "storage/rocksdb/payload_cache.h"

#include <utility>

namespace skein::storage {

LargePayloadPtr PayloadCache::Find(const PayloadId& id) {
  const MutexLock lock(mutex_);
  used_ = true;
  const auto found = known_.find(id);
  return found == known_.end() ? nullptr : found->second.lock();
}

LargePayloadPtr PayloadCache::Enter(const LargePayloadPtr& payload) {
  if (known_.size() >= prune_at_) {
    absl::erase_if(known_, [](const auto& each) { return each.second.expired(); });
    prune_at_ = (2 * known_.size()) + kFew;
  }
  std::weak_ptr<const LargePayload>& entry = known_[payload->id()];
  if (LargePayloadPtr alive = entry.lock()) return alive;
  entry = payload;
  return payload;
}

void PayloadCache::Note(const LargePayloadPtr& payload) {
  payload->id();  // hashes outside the lock
  const MutexLock lock(mutex_);
  Enter(payload);
}

LargePayloadPtr PayloadCache::Share(LargePayloadPtr payload) {
  const uint32_t size = payload->id().size;
  const MutexLock lock(mutex_);
  used_ = true;
  if (LargePayloadPtr known = Enter(payload); known != payload) return known;
  for (; !kept_.empty() && kept_bytes_ + size > kKeptBytes; kept_.pop_front())
    kept_bytes_ -= kept_.front()->bytes().size();
  kept_bytes_ += size;
  kept_.push_back(payload);
  return payload;
}

mqtt::MessagePtr PayloadCache::Share(mqtt::MessagePtr message) {
  if (!message->has_large_payload()) return message;
  return mqtt::Message::Make(message->ToInit(), message->origin(), Share(message->large_payload()));
}

void PayloadCache::Age() {
  const MutexLock lock(mutex_);
  if (std::exchange(used_, false)) return;
  kept_.clear();
  kept_bytes_ = 0;
}

}  // namespace skein::storage

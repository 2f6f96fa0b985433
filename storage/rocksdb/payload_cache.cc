#include "storage/rocksdb/payload_cache.h"

#include <utility>

#include "broker/base/hash.h"

namespace skein::storage {

LargePayloadPtr PayloadCache::Find(const PayloadId& id) {
  const MutexLock lock(mutex_);
  used_ = true;
  const auto found = known_.find(id);
  return found == known_.end() ? nullptr : found->second.lock();
}

void PayloadCache::Prune() {
  if (known_.size() + by_fast_hash_.size() < prune_at_) return;
  const auto is_gone = [](const auto& each) { return each.second.expired(); };
  absl::erase_if(known_, is_gone);
  absl::erase_if(by_fast_hash_, is_gone);
  prune_at_ = (2 * (known_.size() + by_fast_hash_.size())) + kFew;
}

LargePayloadPtr PayloadCache::Enter(const LargePayloadPtr& payload) {
  Prune();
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
  const MutexLock lock(mutex_);
  used_ = true;
  if (LargePayloadPtr known = Enter(payload); known != payload) return known;
  Keep(payload);
  return payload;
}

void PayloadCache::Keep(const LargePayloadPtr& payload) {
  const size_t size = payload->bytes().size();
  for (; !kept_.empty() && kept_bytes_ + size > kKeptBytes; kept_.pop_front())
    kept_bytes_ -= kept_.front()->bytes().size();
  kept_bytes_ += size;
  kept_.push_back(payload);
}

// A client can make the fast hash collide, so the bytes are compared.
mqtt::MessagePtr PayloadCache::Share(mqtt::MessagePtr message) {
  if (!message->has_large_payload()) return message;
  const LargePayloadPtr& read = message->large_payload();
  const uint64_t hash = StableHash(read->bytes());
  LargePayloadPtr known;
  {
    const MutexLock lock(mutex_);
    used_ = true;
    Prune();
    known = by_fast_hash_[hash].lock();
    if (known == nullptr) {
      by_fast_hash_[hash] = read;
      Keep(read);
    }
  }
  if (known == nullptr || known->bytes() != read->bytes()) return message;
  return mqtt::Message::Make(message->ToInit(), message->origin(), std::move(known),
                             message->identity());
}

void PayloadCache::Age() {
  const MutexLock lock(mutex_);
  if (std::exchange(used_, false)) return;
  kept_.clear();
  kept_bytes_ = 0;
}

}  // namespace skein::storage

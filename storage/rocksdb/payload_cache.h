// The large payloads that are in memory.
//
// Purpose: a payload that is read from the disk for many clients is in memory once. The cache owns
// only the most recent payloads. It finds the others for as long as any message refers to them.
// Owner: Database. Thread: any. Limits: the cache owns up to kKeptBytes, or one larger payload,
// until Age() finds it unused.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "broker/base/large_payload.h"
#include "broker/base/mutex.h"
#include "broker/mqtt/message.h"

namespace skein::storage {

class PayloadCache {
 public:
  static constexpr uint64_t kKeptBytes = uint64_t{16} << 20;

  // Returns null if the payload is not in memory.
  LargePayloadPtr Find(const PayloadId& id);
  // Makes the payload findable without owning it.
  void Note(const LargePayloadPtr& payload);
  // For a payload that was read: returns the one with the same bytes that is in memory already, or
  // else itself.
  LargePayloadPtr Share(LargePayloadPtr payload);
  // The same for a message that was stored with its payload, of any size. It needs no SHA-256.
  mqtt::MessagePtr Share(mqtt::MessagePtr message);

  // Releases the payloads that the cache owns, unless the cache was used since the last call.
  void Age();

 private:
  static constexpr size_t kFew = 256;

  // Returns the live payload with the same id. If there is none, registers `payload` and returns
  // it.
  LargePayloadPtr Enter(const LargePayloadPtr& payload) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Keep(const LargePayloadPtr& payload) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Prune() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  Mutex mutex_;
  absl::flat_hash_map<PayloadId, std::weak_ptr<const LargePayload>> known_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<uint64_t, std::weak_ptr<const LargePayload>> by_fast_hash_
      ABSL_GUARDED_BY(mutex_);
  size_t prune_at_ ABSL_GUARDED_BY(mutex_) = kFew;
  std::deque<LargePayloadPtr> kept_ ABSL_GUARDED_BY(mutex_);
  uint64_t kept_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  bool used_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::storage

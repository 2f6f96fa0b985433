#include "broker/shard/retained/retained_range.h"

#include <algorithm>
#include <utility>

#include "broker/base/hash.h"
#include "broker/routing/retained_scan.h"

namespace skein::shard::retained {

uint64_t FingerprintOf(const mqtt::Message& message) {
  const uint64_t write = StableHash(message.topic(), static_cast<uint64_t>(message.received_at()));
  return StableHash(message.payload(),
                    StableHash(message.properties(), write + static_cast<uint64_t>(message.qos())));
}

RangeReader::RangeReader(const Env* env, const RetainedRange& range)
    : env_(*env),
      buckets_(range.buckets),
      last_key_(routing::EncodeRetainedKey(range.until)),
      reader_(range.removals ? env->ports.retained->OpenRemovals()
                             : env->ports.retained->Open({}, env->ports.wake)) {
  if (!range.after.empty()) reader_->StartAfter(range.after);
}

RetainedReader::Result RangeReader::Read(std::vector<mqtt::MessagePtr>* out) {
  constexpr size_t kMostTopics = 64;
  std::vector<mqtt::MessagePtr> found;
  const RetainedReader::Result result =
      reader_->Read(env_.ExpiryNow(), std::min(kMostTopics, env_.options.table_slice), &found);
  for (mqtt::MessagePtr& message : found) {
    const std::string key = routing::EncodeRetainedKey(message->topic());
    if (!last_key_.empty() && key > last_key_) return RetainedReader::Result::kDone;
    if (buckets_[routing::RetainedBucket(key)]) out->push_back(std::move(message));
  }
  return result;
}

}  // namespace skein::shard::retained

#include "storage/log/retained_stamp.h"

#include "broker/base/hash.h"

namespace skein::storage {

RetainedStamp RetainedStamp::Of(const mqtt::Message& message) {
  if (message.payload().empty()) return {message.received_at(), 0};
  const uint64_t seed = StableHash(message.properties()) + static_cast<uint64_t>(message.qos());
  const std::string_view payload = message.payload();
  const auto hash = static_cast<uint32_t>(StableHash(payload, seed));
  return {message.received_at(), hash | 1};
}

}  // namespace skein::storage

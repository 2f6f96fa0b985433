// The checks of a PUBLISH that need no session, for PublishHandler and EdgeRouter. Thread: pure.
#pragma once

#include <algorithm>
#include <optional>

#include "broker/base/limits.h"
#include "broker/base/stats.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/utf8.h"

namespace skein::shard::publish {

struct Excess {
  LimitHit limit;
  mqtt::Error error;
};

// internal: a connector has sent it.
[[gnu::always_inline]] inline std::optional<Excess> ExceededLimit(const mqtt::Publish& publish,
                                                                  const Limits& limits,
                                                                  bool internal) {
  using mqtt::ReasonCode;
  if (publish.properties.raw.size() > limits.max_property_bytes && !internal)
    return Excess{LimitHit::kMaxPropertyBytes,
                  {ReasonCode::kPacketTooLarge, "more properties than limits.max_property_bytes"}};
  if (publish.topic_levels > limits.max_topic_levels)
    return Excess{LimitHit::kMaxTopicLevels,
                  {ReasonCode::kTopicNameInvalid, "more levels than limits.max_topic_levels"}};
  const size_t longest = std::max(publish.topic.size(), publish.properties.response_topic.size());
  if (longest > limits.max_topic_bytes && !internal)
    return Excess{LimitHit::kMaxTopicBytes,
                  {ReasonCode::kTopicNameInvalid, "a topic longer than limits.max_topic_bytes"}};
  return std::nullopt;
}

inline bool HasItsFormat(const mqtt::Publish& publish) {
  return publish.properties.payload_format_indicator != 1 || mqtt::IsUtf8Payload(publish.payload);
}

inline size_t CostOf(const mqtt::Publish& publish) {
  constexpr size_t kHead = 128;  // what Message::cost() adds, about
  return publish.topic.size() + publish.payload.size() + kHead;
}

}  // namespace skein::shard::publish

// What messages between nodes have in common on the wire.
//
// Purpose: topic, properties, payload and QoS of a message; times as ages; what texts have to be,
// since the tables and the codec trust them. For .cc files of this folder only. Thread: pure.
#pragma once

#include <algorithm>
#include <string_view>

#include "broker/base/types.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/message.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"

namespace skein::cluster {

inline uint64_t AgeOf(TimeMs then, TimeMs now) {
  return static_cast<uint64_t>(std::max<TimeMs>(now - then, 0));
}

inline TimeMs TimeOf(uint64_t age_ms, TimeMs now) {
  return now - static_cast<TimeMs>(std::min<uint64_t>(age_ms, static_cast<uint64_t>(now)));
}

// Client ids, user names and the like; may be empty.
inline bool IsName(std::string_view text) {
  return text.size() <= UINT16_MAX && mqtt::IsUtf8(text);
}

inline bool IsOrigin(const mqtt::Origin& origin) {
  return IsName(origin.client_id) && IsName(origin.user_name);
}

inline bool IsTopic(std::string_view text) {
  if (text.empty() || text.size() > routing::kMaxTopicBytes) return false;
  const mqtt::TextScan scan = mqtt::ScanText(text);
  return scan.valid && !scan.wildcard;
}

// As in SUBSCRIBE. How many levels there may be each operator says for his own clients.
inline bool IsFilter(std::string_view text) {
  return routing::ValidateTopicFilter(text, UINT32_MAX) == routing::FilterError::kOk &&
         mqtt::IsUtf8(text);
}

inline bool IsGroup(std::string_view text) {
  return text.starts_with("$share/") && IsFilter(text);
}

// Leaves room for what a PUBLISH of the message has besides.
inline constexpr size_t kMostContentBytes = mqtt::kMaxVarint - (64u << 10);

// Of what is retained. How far ahead a clock may be nobody can say; but the next write of the topic
// adds to it.
inline bool IsRetainedTime(TimeMs time) {
  return time >= 0 && time <= TimeMs{1} << 52;
}

static_assert(sizeof(mqtt::Identity) == 2 * sizeof(uint64_t), "it is sent as it is");

inline bool HasExtras(const mqtt::Message& message) {
  return message.has_properties_or_origin() || message.has_identity();
}

inline bool IsIdentity(const mqtt::Identity& identity) {
  return IsRetainedTime(identity.time) && identity.serial <= INT64_MAX;
}

// What a message that a peer brings has to be, whatever it came in.
inline bool IsContent(const mqtt::Message::Init& init) {
  return IsTopic(init.topic) && mqtt::AreForwardable(init.properties) &&
         init.topic.size() + init.properties.size() + init.payload.size() <= kMostContentBytes;
}

}  // namespace skein::cluster

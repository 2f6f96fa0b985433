// Adds a tenant's prefix to topics on the way in, and removes it on the way out.
//
// Purpose: between the two, the broker has one topic tree. A prefix ends with '/'. Thread: pure.
// Limits: with its prefix a topic must fit 65,535 bytes; callers ask Fits() first.
#pragma once

#include <string>
#include <string_view>

#include "broker/mqtt/message.h"
#include "broker/mqtt/packets.h"

namespace skein::tenants {

// Returns true if a tenant's client may use this topic or filter. Its "#" also matches the parent
// of the prefix, and topics that would begin with '$' for it [MQTT-4.7.2-1]; neither is inside.
inline bool IsInside(std::string_view prefix, std::string_view whole) {
  return whole.size() > prefix.size() && whole.starts_with(prefix) && whole[prefix.size()] != '$';
}

inline bool Fits(size_t prefix_bytes, std::string_view topic, const mqtt::Properties& properties) {
  return prefix_bytes + std::max(topic.size(), properties.response_topic.size()) <= UINT16_MAX;
}

// The prefix goes behind "$share/GROUP/". An invalid filter is returned unchanged.
std::string MountFilter(std::string_view prefix, std::string_view filter);

// Owns the mounted texts of one PUBLISH or will, until the next call.
class Mounter {
 public:
  // Points *topic, and the Response Topic if `with_response`, at texts with the prefix.
  void Mount(std::string_view prefix, bool with_response, std::string_view* topic,
             mqtt::Properties* properties);
  // Returns false, and changes nothing, if a topic would become too long.
  bool Mount(std::string_view prefix, bool with_response, mqtt::Publish* publish);

 private:
  std::string topic_;
  std::string properties_;
};

// Returns the message as the tenant's client gets it. Its topic must be inside a prefix of that
// size. A Response Topic without the prefix stays as it is.
mqtt::MessagePtr Unmount(const mqtt::Message& message, size_t prefix_bytes, bool with_response);

}  // namespace skein::tenants

// What Session::HashOf() of a publisher's id tells about the publisher.
//
// Purpose: a stored message names its publisher only by that hash. It is odd for an MQTT client,
// even for a caller on an http:// listener, and 0 for the broker and its operators. Thread: pure.
#pragma once

#include <cstdint>

namespace skein::session {

inline uint32_t HashOfMqttClient(uint32_t hash) {
  return hash | 1U;
}

inline uint32_t HashOfHttpCaller(uint32_t hash) {
  return (hash | 2U) & ~1U;
}

inline bool IsHashOfMqttClient(uint32_t hash) {
  return (hash & 1U) != 0;
}

}  // namespace skein::session

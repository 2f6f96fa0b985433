// What Session::HashOf() of a publisher's id tells about the publisher.
//
// Purpose: a stored message names its publisher only by that hash. An MQTT client's hash is an odd
// number, and that of a caller on an http:// listener is an even number above 0. Messages of the
// broker and its operators have the hash 0. Thread: pure.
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

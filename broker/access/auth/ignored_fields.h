// Fields of a login's answer or token with which other brokers keep clients apart.
//
// Purpose: SkeinMQ does not apply them, so the operator has to hear of them. Thread: pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>

namespace skein::auth {

inline constexpr std::array kIgnoredFields = {"client_attrs", "clientid_override", "mountpoint",
                                              "zone_override"};

// Returns a bit for each of kIgnoredFields that has a value.
inline uint8_t IgnoredFieldsOf(const nlohmann::json& object) {
  uint8_t bits = 0;
  for (size_t i = 0; i < kIgnoredFields.size(); ++i) {
    const auto found = object.find(kIgnoredFields[i]);
    if (found != object.end() && !found->empty()) bits |= 1U << i;
  }
  return bits;
}

}  // namespace skein::auth

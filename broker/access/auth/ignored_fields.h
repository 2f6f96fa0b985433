// Fields of a login's answer or token with which other brokers keep clients apart.
//
// Purpose: SkeinMQ does not apply them, so the operator has to hear of them. Thread: pure.
#pragma once

#include <array>
#include <cstdint>
#include <nlohmann/json_fwd.hpp>

namespace skein::auth {

inline constexpr std::array kIgnoredFields = {"client_attrs", "clientid_override", "mountpoint",
                                              "zone_override"};

// Returns a bit for each of kIgnoredFields that has a value.
uint8_t IgnoredFieldsOf(const nlohmann::json& object);

}  // namespace skein::auth

// What an operator should know about a connector that goes on working. Thread: values.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace skein::connectors {

struct Notice {
  enum class Kind : uint8_t {
    kSessionLost,
    kSessionShortened,
    kQosLowered,
    kRateLowered,
    kCopyMayBeShort,
  };

  Kind kind;
  std::string text;
};
inline constexpr std::array<std::string_view, 5> kNoticeNames = {
    "session_lost", "session_shortened", "qos_lowered", "rate_lowered", "copy_may_be_short"};

// A worker collects notices here, and its connector takes them after each turn.
using Notices = std::vector<Notice>;

}  // namespace skein::connectors

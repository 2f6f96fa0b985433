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
    kMistypedField,
    kReplayNotRetained,
    kUnknownFields,
  };

  Kind kind;
  std::string text;
};
inline constexpr std::array<std::string_view, 8> kNoticeNames = {
    "session_lost",      "session_shortened", "qos_lowered",         "rate_lowered",
    "copy_may_be_short", "mistyped_field",    "replay_not_retained", "unknown_fields"};

// LocalSessions collects notices, and the connector takes them after each turn.
using Notices = std::vector<Notice>;

}  // namespace skein::connectors

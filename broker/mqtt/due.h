// How a publisher gives its message a due time (docs/scheduling.md).
//
// Purpose: the one reader of "$delayed/DUE/TOPIC", of the two user properties, and of the time's
// text, for all entrances. Thread: pure. Limits: kFurthestDueMs.
#pragma once

#include <string_view>

#include "broker/base/types.h"
#include "broker/mqtt/packets.h"

namespace skein::mqtt {

inline constexpr std::string_view kDelayedPrefix = "$delayed/";
inline constexpr std::string_view kDueProperty = "skeinmq-due";
// Takes the place of the Correlation Data as the id by which a scheduled message is replaced.
inline constexpr std::string_view kDueIdProperty = "skeinmq-due-id";

// In both directions.
inline constexpr TimeMs kFurthestDueMs = TimeMs{366} * 86'400'000;

struct Due {
  bool asked() const { return at != kNever || error.rule != nullptr; }

  TimeMs at = kNever;  // kNever: the message has none, or is refused
  Error error = {ReasonCode::kSuccess, nullptr};
};

inline Due WrongDue(const char* cause) {
  return {kNever, {ReasonCode::kImplementationSpecificError, cause}};
}

inline bool IsDueProperty(std::string_view name) {
  return name == kDueProperty || name == kDueIdProperty;
}

// properties: a block as on the wire.
bool HasDueProperty(std::string_view properties);

inline bool AsksForDueTime(const Publish& publish) {
  return publish.topic.starts_with(kDelayedPrefix) ||
         (publish.properties.Has(PropertyId::kUserProperty) &&
          HasDueProperty(publish.properties.raw));
}

// Returns the topic without "$delayed/DUE/".
std::string_view FinalTopicOf(std::string_view topic);

// Returns the time that a delay or a point in time means. A delay counts from `now`.
Due ParseDue(std::string_view text, TimeMs now);

// The same for the time in a message's topic or properties, which must have exactly one.
Due ReadDue(std::string_view topic, std::string_view properties, TimeMs now);

}  // namespace skein::mqtt

// The formats of format_time() and parse_time() (docs/reference/sql.md).
//
// Purpose: reads what Abseil writes. Abseil's own reader lets %Y take all digits, and ignores %j.
// Thread: pure. Limits: kLongestTimeText.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/time/time.h"

namespace skein::rules {

inline constexpr size_t kLongestTimeText = 64;

bool IsTimeFormat(std::string_view format);
inline constexpr const char* kWrongTimeFormat =
    "a time's format has up to 64 bytes, with %Y %m %d %H %M %S %E3S %F %T %u %w %j %s %z %Ez";

// Returns null if ReadTime() can read the format.
const char* FlawOfTimeFormatToRead(std::string_view format);
// Returns false if the text does not fit. zone: applies unless the text has an offset.
bool ReadTime(std::string_view format, std::string_view text, absl::TimeZone zone,
              absl::Time* time);

}  // namespace skein::rules

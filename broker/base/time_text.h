// A time as other programs read it. Thread: any.
#pragma once

#include <string>

#include "absl/time/time.h"
#include "broker/base/types.h"

namespace skein {

// "2026-11-28T17:03:47.123Z" (RFC 3339) of milliseconds since 1970.
inline std::string TimeText(TimeMs time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(time), absl::UTCTimeZone());
}

}  // namespace skein

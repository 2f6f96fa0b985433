// Options whose value is a number of seconds.
//
// Purpose: they also take a duration with units, such as 5m or 1h30m. Pass the results to
// CLI::Option::transform(). Thread: pure.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"

namespace skein::ctl {

// Replaces a duration of whole seconds with their number. Any other text stays as it is.
inline CLI::Validator AsSeconds() {
  const auto convert = [](std::string& text) {
    absl::Duration duration;
    if (absl::ParseDuration(text, &duration) && duration >= absl::ZeroDuration() &&
        duration % absl::Seconds(1) == absl::ZeroDuration())
      text = absl::StrCat(absl::ToInt64Seconds(duration));
    return std::string();
  };
  return {convert, ""};
}

// Also refuses a value outside the bounds.
inline CLI::Validator AsSeconds(int least, int most) {
  const CLI::Range range(least, most);
  const auto convert = [=](std::string& text) {
    const std::string given = text;
    AsSeconds()(text);
    if (range(text).empty()) return std::string();
    return absl::StrCat("got '", given, "'; allowed: ", least, " to ", most,
                        " whole seconds, also with a unit as in 90s, 5m or 1h");
  };
  return {convert, range.get_description()};
}

}  // namespace skein::ctl

#include "cmd/skeinmqctl/seconds.h"

#include <CLI/CLI.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "broker/server/config/values.h"

namespace skein::ctl {

CLI::Validator AsSeconds() {
  const auto convert = [](std::string& text) {
    if (text.find_first_not_of("0123456789") == text.npos) return std::string();
    absl::Duration duration;
    if (absl::ParseDuration(text, &duration) && duration >= absl::ZeroDuration() &&
        duration % absl::Seconds(1) == absl::ZeroDuration())
      text = absl::StrCat(absl::ToInt64Seconds(duration));
    else if (const auto seconds = ParseNumber(text, Unit::kSeconds))
      text = absl::StrCat(*seconds);
    return std::string();
  };
  return {convert, ""};
}

CLI::Validator AsSeconds(int least, int most) {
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

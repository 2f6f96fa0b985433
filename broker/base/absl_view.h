// Text as Abseil takes it: in Debian's build its string_view is not the standard's.
#pragma once

#include <string_view>

#include "absl/strings/string_view.h"

namespace skein {

inline absl::string_view AsAbsl(std::string_view text) {
  return {text.data(), text.size()};
}

}  // namespace skein

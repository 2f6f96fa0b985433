// Small things about text that the standard library leaves out. Pure functions.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace skein::mosquitto {

template <typename... Parts>
std::string Concat(const Parts&... parts) {
  std::string text;
  (text.append(std::string_view(parts)), ...);
  return text;
}

// The text up to `end`, which is taken off `rest` with it.
inline std::string_view TakeUntil(std::string_view end, std::string_view* rest) {
  const size_t at = std::min(rest->find_first_of(end), rest->size());
  const std::string_view part = rest->substr(0, at);
  rest->remove_prefix(std::min(at + 1, rest->size()));
  return part;
}

// Nothing: the text is more, or something else, than a number of 64 bits.
inline std::optional<int64_t> ReadInteger(std::string_view text) {
  int64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

}  // namespace skein::mosquitto

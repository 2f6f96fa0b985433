#include "broker/base/base64.h"

#include <cstdint>

#include "absl/strings/escaping.h"
#include "broker/base/absl_view.h"

namespace skein {

std::string Base64(std::string_view bytes) {
  return absl::Base64Escape(AsAbsl(bytes));
}

std::optional<std::string> StrictBase64(std::string_view text) {
  std::string bytes;
  if (!absl::Base64Unescape(AsAbsl(text), &bytes) || Base64(bytes) != text) return std::nullopt;
  return bytes;
}

std::optional<std::string> DecodeBase64Url(std::string_view text) {
  std::string bytes;
  uint32_t bits = 0;
  int count = 0;
  for (const char c : text) {
    uint32_t value = 0;
    if (c >= 'A' && c <= 'Z') {
      value = static_cast<uint32_t>(c - 'A');
    } else if (c >= 'a' && c <= 'z') {
      value = static_cast<uint32_t>(c - 'a' + 26);
    } else if (c >= '0' && c <= '9') {
      value = static_cast<uint32_t>(c - '0' + 52);
    } else if (c == '-' || c == '_') {
      value = c == '-' ? 62 : 63;
    } else {
      return std::nullopt;
    }
    bits = bits << 6 | value;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes += static_cast<char>(bits >> count & 0xff);
  }
  // No single letter at the end, and no bits that say nothing: one text, one value.
  if (count >= 6 || (bits & ((1u << count) - 1)) != 0) return std::nullopt;
  return bytes;
}

}  // namespace skein

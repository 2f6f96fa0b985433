#include "broker/base/base64.h"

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
  if (!absl::WebSafeBase64Unescape(AsAbsl(text), &bytes) ||
      absl::WebSafeBase64Escape(bytes) != text)
    return std::nullopt;
  return bytes;
}

}  // namespace skein

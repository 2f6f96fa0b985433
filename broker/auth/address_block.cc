#include "broker/auth/address_block.h"

#include <arpa/inet.h>

#include <charconv>

#include "absl/strings/str_cat.h"

namespace skein::auth {

bool ParseAddress(const std::string& text, std::array<uint8_t, 16>* bytes, bool* ipv4) {
  *ipv4 = text.find(':') == std::string::npos;
  if (!*ipv4) return inet_pton(AF_INET6, text.c_str(), bytes->data()) == 1;
  *bytes = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  return inet_pton(AF_INET, text.c_str(), bytes->data() + 12) == 1;
}

absl::StatusOr<AddressBlock> ParseBlock(std::string_view text) {
  const size_t slash = text.find('/');
  AddressBlock block;
  bool ipv4 = false;
  bool good = ParseAddress(std::string(text.substr(0, slash)), &block.bytes, &ipv4);
  if (good && slash != std::string_view::npos) {
    const std::string_view digits = text.substr(slash + 1);
    const auto parsed = std::from_chars(digits.data(), digits.data() + digits.size(), block.bits);
    good = parsed.ec == std::errc() && parsed.ptr == digits.data() + digits.size() &&
           !digits.empty() && block.bits >= 0 && block.bits <= (ipv4 ? 32 : 128);
    if (ipv4) block.bits += 96;
  }
  if (good) return block;
  return absl::InvalidArgumentError(absl::StrCat(
      "'", std::string(text), "' is no address; allowed: 192.0.2.7, 192.0.2.0/24, 2001:db8::/32"));
}

}  // namespace skein::auth

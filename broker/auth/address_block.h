// The addresses that the condition `from` of an access rule names.
//
// Thread: values. Errors: INVALID_ARGUMENT with the allowed forms.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::auth {

struct AddressBlock {
  std::array<uint8_t, 16> bytes{};
  int bits = 128;

  bool Contains(const std::array<uint8_t, 16>& other) const {
    const size_t whole = static_cast<size_t>(bits) / 8;
    if (std::memcmp(bytes.data(), other.data(), whole) != 0) return false;
    const int rest = bits % 8;
    return rest == 0 || (bytes[whole] >> (8 - rest)) == (other[whole] >> (8 - rest));
  }
};

// Reads an IPv4 address as the IPv6 address that it is mapped to.
bool ParseAddress(const std::string& text, std::array<uint8_t, 16>* bytes, bool* ipv4);

absl::StatusOr<AddressBlock> ParseBlock(std::string_view text);

}  // namespace skein::auth

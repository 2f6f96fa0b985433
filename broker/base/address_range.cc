#include "broker/base/address_range.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

namespace skein {

std::optional<IpBytes> ParseIp(std::string_view text) {
  if (text.find('\0') != text.npos) return std::nullopt;
  const std::string address(text);
  IpBytes bytes{};
  if (address.find(':') != address.npos) {
    if (inet_pton(AF_INET6, address.c_str(), bytes.data()) != 1) return std::nullopt;
    return bytes;
  }
  bytes[10] = bytes[11] = 0xff;
  if (inet_pton(AF_INET, address.c_str(), &bytes[12]) != 1) return std::nullopt;
  return bytes;
}

IpBytes Masked(IpBytes address, int bits) {
  for (int byte = 0; byte < 16; ++byte) {
    const int kept = std::clamp(bits - byte * 8, 0, 8);
    address[static_cast<size_t>(byte)] &= static_cast<uint8_t>(0xFF00 >> kept);
  }
  return address;
}

IpBytes SourceOf(const IpBytes& address) {
  constexpr IpBytes kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
  return Masked(address, Masked(address, 96) == kMapped ? 128 : 64);
}

IpBytes SourceOf(std::string_view address) {
  return SourceOf(ParseIp(address).value_or(IpBytes{}));
}

std::optional<AddressRange> AddressRange::Parse(std::string_view text) {
  const size_t slash = text.find('/');
  const std::optional<IpBytes> address = ParseIp(text.substr(0, slash));
  if (!address.has_value()) return std::nullopt;
  if (slash == text.npos) return AddressRange(*address, 128);
  const int all = text.substr(0, slash).find(':') == text.npos ? 32 : 128;
  const std::string_view digits = text.substr(slash + 1);
  int bits = 0;
  const auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), bits);
  if (digits.empty() || error != std::errc() || end != digits.data() + digits.size() || bits < 0 ||
      bits > all)
    return std::nullopt;
  return AddressRange(*address, 128 - all + bits);
}

bool AddressRange::Contains(const IpBytes& address) const {
  return Masked(address, bits_) == first_;
}

std::optional<std::vector<AddressRange>> ParseRanges(const std::vector<std::string>& texts) {
  std::vector<AddressRange> ranges;
  for (const std::string& text : texts) {
    const std::optional<AddressRange> range = AddressRange::Parse(text);
    if (!range) return std::nullopt;
    ranges.push_back(*range);
  }
  return ranges;
}

bool AnyContains(const std::vector<AddressRange>& ranges, const IpBytes& address) {
  return std::ranges::any_of(ranges, [&](const auto& range) { return range.Contains(address); });
}

IpBytes ForwardedFor(IpBytes peer, std::string_view header,
                     const std::vector<AddressRange>& proxies) {
  while (AnyContains(proxies, peer)) {
    header = header.substr(0, header.find_last_not_of(", \t") + 1);
    std::string_view last = header.substr(header.find_last_of(", \t") + 1);
    header.remove_suffix(last.size());
    // Some proxies add the port.
    if (last.starts_with('[')) last = last.substr(1, last.find(']') - 1);
    if (last.find(':') == last.rfind(':')) last = last.substr(0, last.find(':'));
    const std::optional<IpBytes> before = ParseIp(last);
    if (!before) break;
    peer = *before;
  }
  return peer;
}

}  // namespace skein

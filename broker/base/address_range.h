// IP addresses and ranges of them, as values.
//
// Purpose: what bans, rates and trusted load balancers are written in. An IPv4 address is its
// IPv4-mapped IPv6 form, so that both families compare. Thread: immutable values. Errors: Parse()
// gives nothing for a text that is no address.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace skein {

using IpBytes = std::array<uint8_t, 16>;

// "192.0.2.7" or "2001:db8::7", without port, brackets or zone.
std::optional<IpBytes> ParseIp(std::string_view text);

// The first `bits` of an address; the rest is 0.
IpBytes Masked(IpBytes address, int bits);

// What counts as one source: an IPv4 address, or the /64 of an IPv6 one, whose owner has all of it.
IpBytes SourceOf(const IpBytes& address);
// The same of a text; all that are no addresses are one source.
IpBytes SourceOf(std::string_view address);

// "192.0.2.0/24", "2001:db8::/32", "192.0.2.7".
class AddressRange {
 public:
  static std::optional<AddressRange> Parse(std::string_view text);
  // All addresses that have these first `bits` (0 to 128).
  AddressRange(const IpBytes& address, int bits) : first_(Masked(address, bits)), bits_(bits) {}

  bool Contains(const IpBytes& address) const;
  // Its first address, and how many bits of it count: 128 for one address.
  const IpBytes& first() const { return first_; }
  int bits() const { return bits_; }

 private:
  IpBytes first_;
  int bits_;
};

bool AnyContains(const std::vector<AddressRange>& ranges, const IpBytes& address);

// Nothing: one of them is no range.
std::optional<std::vector<AddressRange>> ParseRanges(const std::vector<std::string>& texts);

// The client behind `peer`, by the value of X-Forwarded-For. Each proxy adds whom it has seen at
// the end, and a client may write anything before: so it is read backwards while proxies speak.
IpBytes ForwardedFor(IpBytes peer, std::string_view header,
                     const std::vector<AddressRange>& proxies);

}  // namespace skein

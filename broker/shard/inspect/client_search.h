// The text by which an operator looks for clients.
//
// Purpose: matches a part of a client id or user name, ignoring ASCII case, or an address. An
// address is searched by an IP address, a CIDR range, or the beginning of "host:port". Thread: an
// immutable value.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/base/address_range.h"

namespace skein::shard::inspect {

class ClientSearch {
 public:
  explicit ClientSearch(std::string_view text);

  // An empty search matches every name.
  bool MatchesName(std::string_view name) const;

  // Returns false if the text can match no address, so the caller need not look one up.
  bool may_be_address() const { return may_be_address_; }
  // Returns false if the text cannot match this host with any port.
  bool MayMatchHost(std::string_view host) const;
  // address: "192.0.2.7:51234" or "[2001:db8::7]:51234".
  bool MatchesAddress(std::string_view address) const;

 private:
  bool MatchesHost(std::string_view host) const;

  std::string text_;  // in lower case
  std::optional<AddressRange> range_;
  bool may_be_address_;
};

}  // namespace skein::shard::inspect

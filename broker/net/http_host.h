// Whether a request's Host is this machine.
//
// Purpose: a web page can point its own name at a loopback address (DNS rebinding), but cannot
// change the Host. So a port that trusts local callers checks it. Thread: pure.
#pragma once

#include <string_view>

namespace skein::net {

// "[::1]:9883" -> "::1", "localhost:9883" -> "localhost".
inline std::string_view HostOf(std::string_view header) {
  if (header.starts_with('[')) return header.substr(1, header.find(']') - 1);
  return header.substr(0, header.rfind(':'));
}

// Accepts an address, but not a name that begins like one. Browsers never omit the header.
inline bool NamesThisMachine(std::string_view header) {
  const std::string_view host = HostOf(header);
  const bool number = host.find_first_not_of("0123456789.") == std::string_view::npos;
  return header.empty() || host == "localhost" || host == "::1" ||
         (number && host.starts_with("127."));
}

}  // namespace skein::net

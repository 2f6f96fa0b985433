// Listener URLs and addresses.
//
// Purpose: `tcp://HOST:PORT` with options as a query, `tcp://0.0.0.0:1883?allow_anonymous=true`.
// Pure functions, any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/server/config/config.h"

namespace skein::config {

// HOST:PORT, IPv6 in brackets. The host must be a numeric address or a plausible host name. Without
// ":PORT" the default port is taken, unless it is nullopt: then the port is required.
std::optional<Address> ParseAddress(std::string_view text, std::optional<uint16_t> default_port);

// "127.0.0.1:1883", "[::1]:1883".
std::string FormatAddress(const Address& address);

// 127.0.0.0/8, ::1 and the name localhost.
bool IsLoopback(std::string_view host);

// "tls://127.0.0.1:8883".
std::string FormatUrl(const Listener& listener);

// A listener while it is being read: what has no fixed default, if it was said.
struct ListenerDraft : Listener {
  std::optional<bool> anonymous;
  std::optional<ClientCertificates> certificates;
};

// Reads a URL with its query into `draft`. Returns what was allowed when it refuses.
std::optional<std::string> SetListenerUrl(std::string_view url, ListenerDraft* draft);

// Fills what was not said with defaults.
Listener FinishListener(const ListenerDraft& draft);

}  // namespace skein::config

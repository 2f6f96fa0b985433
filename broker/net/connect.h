// Connections that we open.
//
// Purpose: to other nodes, at an address that something else has found and reached, and to other
// brokers. Thread: any; waits for the other side. Errors: those of the system, with the address.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/net/listener.h"
#include "broker/net/socket.h"

namespace skein::net {

// "192.0.2.7:7001" or "[2001:db8::7]:7001"; else one that is not known().
PeerAddress ParseAddress(std::string_view text);

// To the first address of the name that answers within patience_ms.
absl::StatusOr<Fd> Connect(const Endpoint& to, int patience_ms);

// All at once, and all or none, within patience_ms. Non-blocking, closed on exec, TCP_NODELAY.
absl::StatusOr<std::vector<Fd>> Connect(const PeerAddress& to, size_t count, int patience_ms);

}  // namespace skein::net

// The transport of an http:// or https:// listener.
//
// Purpose: see broker/shard/kernel/caller_transport.h. It moves the bytes of a Gateway, which has
// the limits.
#pragma once

#include <memory>

#include "broker/net/transport.h"
#include "broker/server/http_listener/messages.h"

namespace skein::http {

// below: TLS or a PROXY header; null: the descriptor itself.
std::unique_ptr<net::Transport> MakeHttpTransport(std::shared_ptr<const ListenerOptions> options,
                                                  std::unique_ptr<net::Transport> below, int fd);

}  // namespace skein::http

// The TLS options of a listener, from its configuration.
//
// Thread: pure.
#pragma once

#include "broker/net/tls_context.h"
#include "broker/server/config/config.h"

namespace skein::security {

// keys: those of its psk_file, or null.
net::TlsOptions TlsOptionsOf(const config::Listener& listener, PresharedKeysPtr keys);

}  // namespace skein::security

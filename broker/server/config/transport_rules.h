// Whether the TLS and WebSocket fields of a listener fit together.
//
// Thread: pure; no file is opened.
#pragma once

#include "broker/server/config/config.h"
#include "broker/server/config/problems.h"

namespace skein::config {

void CheckTransport(const Listener& listener, Problems* problems);

// Returns why the authenticator can log in no client of the listener, or null if it can.
const char* WhyIneffective(const Authenticator& authenticator, const Listener& listener);

}  // namespace skein::config

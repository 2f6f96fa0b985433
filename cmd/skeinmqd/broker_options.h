// The broker's options, as the configuration and the machine's limits give them.
#pragma once

#include "broker/config/config.h"
#include "broker/node/broker.h"
#include "broker/security/security.h"

namespace skein {

shard::BrokerOptions MakeBrokerOptions(const config::Config& config, security::Security* security);

}  // namespace skein

// The broker's options, as the configuration and the machine's limits give them.
#pragma once

#include "broker/server/config/config.h"
#include "broker/server/security/security.h"
#include "broker/shard/node/broker.h"

namespace skein {

// Fills in the keys whose values follow from the machine's cores, memory and disk.
config::Config WithDerivedValues(config::Config config, const shard::BrokerOptions& running);
shard::Definitions MakeDefinitions(const config::Config& config);
shard::BrokerOptions MakeBrokerOptions(const config::Config& config, security::Security* security);

}  // namespace skein

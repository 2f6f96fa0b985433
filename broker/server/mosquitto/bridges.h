// The `connection` blocks of mosquitto.conf as entries of `connectors`. Thread: pure.
#pragma once

#include <string_view>
#include <vector>

#include "broker/server/mosquitto/listeners.h"

namespace skein::mosquitto {

// host: this machine's name, which mosquitto puts into a client id that is not given.
std::vector<YamlRecord> ImportBridges(const MosquittoConf& conf, std::string_view host,
                                      MosquittoResult* result);

}  // namespace skein::mosquitto

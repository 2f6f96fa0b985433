// From the HTTP back end of mosquitto-go-auth to an authenticator.
//
// Purpose: no listener gets the authenticator. go-auth also asks about each delivery, so only the
// operator can tell whether the result allows more. Thread: pure.
#pragma once

#include <vector>

#include "broker/server/mosquitto/listeners.h"

namespace skein::mosquitto {

// The plugin's file has any name, but it needs the option `backends`.
bool IsGoAuth(const MosquittoPlugin& plugin);

// Appends the authenticators that can be converted, and notes what the operator has to do.
void ImportGoAuth(const MosquittoConf& conf, std::vector<YamlRecord>* authentication,
                  MosquittoResult* result);

}  // namespace skein::mosquitto

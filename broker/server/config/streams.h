// The key `streams`: its fields, and how a stream fits the rest of a configuration. Thread: any.
#pragma once

#include <string>

#include "broker/server/config/config.h"
#include "broker/server/config/problems.h"

namespace skein::config {

// Returns why the stream cannot be declared, or nothing.
std::string FlawOfStream(const DeclaredStream& stream, const std::string& tenants_root);

void CheckStreams(const Config& config, Problems* problems);

}  // namespace skein::config

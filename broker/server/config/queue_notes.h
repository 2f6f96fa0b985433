// What a configuration of the last release may have to change, now that full queues refuse.
// Thread: pure.
#pragma once

#include <string>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/config/loader.h"

namespace skein::config {

// For --check-config.
std::vector<std::string> NotesOnFullQueues(const Config& config, const Origins& origins);

}  // namespace skein::config

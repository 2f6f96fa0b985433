// Which changes of a configuration a running node can take.
//
// Purpose: sorts the changes into those that a reload applies and those that need a restart
// (Field::reloads). Moving a listener, removing it or opening it to anonymous clients needs a
// restart. Until then the listener keeps its authenticators and certificates, because the new ones
// were chosen for a different listener. Thread: pure.
#pragma once

#include <string>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/config/loader.h"

namespace skein::config {

struct ReloadPlan {
  Config config;  // the running configuration with every change that needs no restart
  Origins origins;
  std::vector<std::string> needs_restart;  // the other keys that differ
};

ReloadPlan PlanReload(const Config& running, const Origins& running_origins, const Config& next,
                      const Origins& next_origins);

// Returns the part of `whole`, a result of PlanReload(), that applies even if a file that it names
// has a mistake: new bans, access to the admin API, and listeners that close to anonymous clients.
// No ban is lifted.
ReloadPlan PlanRevocations(const Config& running, const Origins& running_origins,
                           const ReloadPlan& whole);

}  // namespace skein::config

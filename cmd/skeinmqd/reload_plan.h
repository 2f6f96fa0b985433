// Which changes of a configuration a running node can take.
//
// Purpose: divides them as the rows of the keys say (Field::reloads). A listener that waits for a
// restart to move, go or admit anonymous clients keeps its authenticators and certificates: those
// of the new configuration were chosen for another listener. Thread: pure.
#pragma once

#include <string>
#include <vector>

#include "cmd/skeinmqd/config.h"
#include "cmd/skeinmqd/loader.h"

namespace skein {

struct ReloadPlan {
  config::Config config;  // the running one with every change that needs no restart
  config::Origins origins;
  std::vector<std::string> needs_restart;  // the other keys that differ
};

ReloadPlan PlanReload(const config::Config& running, const config::Origins& running_origins,
                      const config::Config& next, const config::Origins& next_origins);

// What of `whole`, a result of PlanReload(), acts although a file that it names has a mistake: new
// bans, who may use the admin API, and listeners that close to anonymous clients. No ban is lifted.
ReloadPlan PlanRevocations(const config::Config& running, const config::Origins& running_origins,
                           const ReloadPlan& whole);

}  // namespace skein

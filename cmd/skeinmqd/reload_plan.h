// Which changes of a configuration a running node can take.
//
// Purpose: divides them as the rows of the keys say (Field::reloads). A listener that waits for a
// restart to move, go or change whom it admits keeps its authenticators and certificates: those of
// the new configuration were chosen for another listener. Thread: pure.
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

}  // namespace skein

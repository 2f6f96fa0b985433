// Who loses a right when a cluster of release 5ea6ad70 is upgraded.
//
// Purpose: asks only what that release answers, and changes nothing. Built-in users are judged by
// their rules. The API shows no other rules, so of other users it can only name the present workers
// of queues. Thread: called from main. Errors: as AskedNode.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

struct LostRight {
  std::string who;     // "user 'ann'"
  std::string loss;    // "loses ...", or "may lose ..." where the API does not tell
  std::string remedy;  // works before the upgrade
};

std::optional<std::vector<LostRight>> RightsLostByUpgrade(AskedNode& node);

}  // namespace skein::ctl

// What `skeinmqctl explain` shares with the commands about clients. Thread: called from main.
#pragma once

#include <iosfwd>
#include <optional>
#include <vector>

#include "broker/admin/operations/problems.h"

namespace skein::ctl {

// Prints a line for each problem. Returns false if there is none.
bool PrintClientProblems(const std::optional<std::vector<ops::Problem>>& problems,
                         std::ostream& out);

}  // namespace skein::ctl

// What a cluster would make of a list of users, before any of them is sent.
//
// Purpose: a dry run and the real one check and say the same. Thread: called from main. Errors:
// lines on the node's `err`, and its `code` is set.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/users/import/import.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

struct Preview {
  uint64_t total = 0;                 // users in the cluster
  std::vector<std::string> existing;  // users of the list that the cluster has already, sorted
};

// Returns nullopt if a role is missing or differs, a client id is another user's, or a limit would
// be exceeded. Prints how many users would have no role. overwrite: the list replaces what exists.
std::optional<Preview> PreviewImport(AskedNode& node, bool overwrite, users::Import* import);

}  // namespace skein::ctl

// Asks a node for the facts of users::Preview, and checks a list of users against them.
//
// Thread: called from main. Errors: lines on the node's `err`, and its `code` is set.
#pragma once

#include <optional>

#include "broker/users/import/preview.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

// Prints what users::CheckImport() says. Returns nullopt if the list is refused.
std::optional<users::Preview> PreviewImport(AskedNode& node, bool overwrite, users::Import* import);

}  // namespace skein::ctl

// Asks the person at the terminal before a command removes much. Thread: called from main.
#pragma once

#include <string>

#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

void AddYesFlag(CLI::App* command, bool* yes);

// Standard input and standard error are a terminal. A script is never asked.
bool IsInteractive();

// Returns false, and sets the node's `code`, unless the answer is yes.
bool Confirm(AskedNode& node, const std::string& question);

}  // namespace skein::ctl

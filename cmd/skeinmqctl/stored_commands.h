// The commands that list stored messages, and remove or replay them.
//
// Purpose: `queue`, `withdraw` and `retained`, and the same verbs for connectors and rules.
// Thread: called once, at start.
#pragma once

#include <optional>
#include <string>

#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

// Adds `waiting`, `withdraw`, `dead`, `replay` and `drop` to `connectors` or `rules`. find() turns
// the NAME of a verb into a connector's name; null keeps it.
void AddStoredMessageVerbs(CLI::App* group, NodeCommands* commands, FindDefinition find);

// Parts of AddQueueCommands(). find_queue() returns the whole name of a declared queue.
void AddSessionQueueCommands(CLI::App* app, NodeCommands* commands, FindDefinition find_queue);
void AddRetainedCommands(CLI::App* app, NodeCommands* commands);

// Removes the retained messages of a whole filter, and returns their number. Nothing: the node's
// `code` is set.
std::optional<uint64_t> DeleteAllRetained(AskedNode& node, const std::string& filter);

// Adds `erase` to the group `streams`.
void AddStreamEraseCommand(CLI::App* streams, NodeCommands* commands);

// Adds the optional ID of `replay` and `drop`.
CLI::Option* AddLetterId(CLI::App* command, std::optional<std::string>* id);

}  // namespace skein::ctl

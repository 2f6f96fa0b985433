// Commands that ask a running node about clients and messages, and about its settings.
//
// Purpose: what these commands share. An answer covers the whole cluster. Thread: called once, at
// start. Errors: one line on `err`; kExitRefused when the node says no. Nodes that are silent are
// told on `err`, and are no error.
#pragma once

#include <cstdint>
#include <iosfwd>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {

using RowFilter = std::function<bool(const nlohmann::json& row)>;

// A list: its path, parameters, and how much of it.
struct ListOptions {
  // Declares --limit and --all.
  void AddRows(CLI::App* command);
  // Declares a flag whose value becomes a parameter of the query.
  CLI::Option* AddQuery(CLI::App* command, const char* flag, const char* name, const char* type,
                        const char* help);

  std::vector<std::pair<std::string, std::string>> query;
  size_t rows = 100;
  bool all = false;
  RowFilter keep;  // null: all rows
};

// Names the nodes that have not answered.
void TellSilent(const nlohmann::json& json, std::ostream& err);
// Asks for the pages of a list, and prints them.
int ShowList(AskedNode& node, const char* path, const char* list, const ListOptions& wanted,
             const std::vector<JsonColumn>& columns);
// The same for a list without pages.
int ShowRows(AskedNode& node, const char* path, const char* list, const RowFilter& keep,
             const std::vector<JsonColumn>& columns);
// What has no more to say than that it is done.
int Do(AskedNode& node, const HttpRequest& request, const std::string& done);

// Returns the whole name of a declared queue. Nothing: it is not the selected tenant's, and the
// node's `code` is set.
std::optional<std::string> FindQueue(AskedNode& node, const std::string& name);

// A backup that stays on the nodes.
int Backup(AskedNode& node, const std::string& name);

// Once a second until the process is ended; once: one look, which needs no terminal.
int Top(AskedNode& node, bool once);

}  // namespace skein::ctl

// `skeinmqctl rules try`, and how `explain` prints a trial. Thread: called from main.
#pragma once

#include <iosfwd>

#include "broker/admin/operations/connectors.h"
#include "cmd/skeinmqctl/node_commands.h"

namespace skein::ctl {

void AddRuleTrialCommand(CLI::App* rules, NodeCommands* commands);

// Prints the rows or the error.
void PrintSqlTrial(const ops::SqlTrial& trial, std::ostream& out);

}  // namespace skein::ctl

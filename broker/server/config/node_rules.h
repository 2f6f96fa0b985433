// The access rules of a node, from the files that its configuration names. Thread: any.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/access/auth/rules_file.h"
#include "broker/server/config/config.h"

namespace skein::config {

using RuleFiles = std::map<std::string, auth::RulesPtr>;

struct NodeRules {
  auth::RulesPtr node;  // null: every client but a built-in user may do everything
  RuleFiles files;
  std::vector<absl::Status> mistakes;
};

// A listener's clients are judged by its authorization_file, or else by authorization.file. A file
// with a mistake keeps its `previous` rules, or allows nothing if it had none. The other files are
// loaded regardless.
NodeRules LoadNodeRules(const Config& config, const RuleFiles& previous, Remarks* remarks);

}  // namespace skein::config

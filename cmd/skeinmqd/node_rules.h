// The access rules of a node, from the files that its configuration names. Thread: any.
#pragma once

#include "broker/auth/rules_file.h"
#include "cmd/skeinmqd/config.h"

namespace skein::config {

// A listener's clients are judged by its authorization_file, or else by authorization.file. Null:
// every client may do everything.
absl::StatusOr<auth::RulesPtr> LoadNodeRules(const Config& config, Remarks* remarks);

}  // namespace skein::config

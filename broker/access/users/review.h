// Users and roles that are valid, but probably do not do what their author meant.
//
// Purpose: the warnings of the admin API when a user is made, and of the log about what an earlier
// release has stored. Thread: pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "broker/access/auth/rules_file.h"
#include "broker/access/catalog/table.h"
#include "broker/access/users/ties.h"
#include "broker/access/users/user.h"

namespace skein::users {

// What the node's configuration means for built-in users.
struct AccessConfig {
  // Whether the node's rules let a user without roles and rules use a topic that nobody has named.
  bool OpenTo(const User& user) const;

  auth::RulesPtr rules;                // null: there is no rule file
  std::vector<std::string> listeners;  // where built-in users log in
  bool any_client_id = false;          // a user that is not tied chooses its client id
};

// Returns a warning with cause and remedy, or an empty string. `rules` is the result of
// CompiledRules::Of().
std::string WarningOf(const User& user, const auth::RulesPtr& rules, const AccessConfig& node);

inline constexpr size_t kMostStoredWarnings = 20;

// Scans the table for stored mistakes that new changes are refused for: client ids with two users,
// and denials that match nobody. After kMostStoredWarnings warnings, a last one says how many are
// left out.
std::vector<std::string> WarningsOf(const catalog::Table& table, const Ties& ties);

}  // namespace skein::users

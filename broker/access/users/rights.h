// Adds rights to a list of access rules, removes them, and compares two lists.
//
// Purpose: the decisions of `skeinmqctl roles grant`, `revoke` and `set`. auth::AccessRules judges
// each filter, with %u and %c standing for themselves. Thread: pure. Limits: the time grows with
// the square of the filters, so a node compares only small roles.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/auth/access_rules.h"

namespace skein::users {

struct Right {
  uint8_t actions = 0;  // bits of auth::Action
  std::string filter;
  // Narrows the right to one shared group, or with an empty name to ordinary subscriptions.
  std::optional<std::string> group = {};
};

// The rule that allows exactly this right.
auth::Rule RuleOfRight(const Right& right);

// Appends a rule, unless the rules have the right already. Errors: InvalidArgument for a bad
// filter; FailedPrecondition if an earlier rule denies the whole filter.
absl::StatusOr<std::vector<auth::Rule>> WithRight(std::vector<auth::Rule> rules,
                                                  const Right& right);

// Takes the actions from every allowed filter that the right's filter covers. A narrowed right
// changes only the rules for just its group, or those without groups. Errors:
// InvalidArgument for a bad filter; FailedPrecondition if a wider rule would still allow some of
// it; NotFound if no rule allows it.
absl::StatusOr<std::vector<auth::Rule>> WithoutRight(const std::vector<auth::Rule>& rules,
                                                     const Right& right);

// Describes each filter that `after` allows less of, or denies anew: "publish, will on 'up'".
std::vector<std::string> LostRights(const std::vector<auth::Rule>& before,
                                    const std::vector<auth::Rule>& after);

}  // namespace skein::users

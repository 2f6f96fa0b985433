// Stored users and roles as the declared values of the admin API, and back.
//
// Purpose: the node and skeinmqctl share these. Thread: pure. Errors: INVALID_ARGUMENT with "field:
// cause".
#pragma once

#include <vector>

#include "absl/status/status.h"
#include "broker/access/users/user.h"
#include "broker/admin/operations/users_bulk.h"

namespace skein::admin {

std::vector<ops::Rule> DeclaredRules(const std::vector<auth::Rule>& rules);
// For callers with read access: has the kinds of the password hashes, but not the hashes.
ops::User ShownUser(const users::User& user);
ops::ExportedUser ExportOf(const users::User& user);
ops::ExportedRole ExportOf(const users::Role& role);

// These set the fields that are given, and check the result.
absl::Status ApplyFields(const ops::UserFields& fields, users::User* user);
absl::Status ApplyFields(const ops::RoleFields& fields, users::Role* role);

}  // namespace skein::admin

// Users, roles and their rules as JSON: in the admin API, in an export and in an import.
//
// Purpose: one form for all three; docs/users.md describes it. A rule is written as in a YAML rule
// file, and `rules` may also be the text of such a file. Thread: pure. Errors: INVALID_ARGUMENT
// with "field: cause"; an unknown field is an error, because it may have been meant to restrict.
#pragma once

#include <initializer_list>
#include <nlohmann/json_fwd.hpp>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "broker/access/users/user.h"

namespace skein::users {

using Json = nlohmann::ordered_json;

Json RulesJson(const std::vector<auth::Rule>& rules);
// For callers with read access: shows the kinds of the password hashes, but not the hashes.
Json UserJson(const User& user);
// With the hashes, and without fields that have their default: what ReadUser() takes.
Json ExportJson(const User& user);
Json RoleJson(const Role& role);

// Sets the fields that `json` has, and checks the result. `others`: fields that the caller reads.
absl::Status ReadUser(const Json& json, std::initializer_list<std::string_view> others, User* user);
absl::Status ReadRole(const Json& json, std::initializer_list<std::string_view> others, Role* role);

// Fails unless `json` is an object whose fields are all in `known`.
absl::Status CheckFields(const Json& json, const std::vector<std::string_view>& known);

}  // namespace skein::users

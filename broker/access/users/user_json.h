// Reads users, roles and their rules from JSON: of the admin API, of an export and of an import.
//
// Purpose: one form for all three; docs/users.md describes it. A rule is written as in a YAML rule
// file, and `rules` may also be the text of such a file. Thread: pure. Errors: INVALID_ARGUMENT
// with "field: cause"; an unknown field is an error, because it may have been meant to restrict.
#pragma once

#include <initializer_list>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "broker/access/users/user.h"

namespace skein::users {

using Json = nlohmann::ordered_json;

inline constexpr char kEmptyTenant[] =
    "tenant: is empty; leave it out for a user who is outside all tenants";

// These replace the rules or the hashes. Check() judges the result.
absl::Status ReadRules(const Json& given, std::vector<auth::Rule>* rules);
absl::Status ReadHashes(const std::vector<std::string>& texts, User* user);

// Sets the fields that `json` has, and checks the result. `others`: fields that the caller reads.
absl::Status ReadUser(const Json& json, std::initializer_list<std::string_view> others, User* user);
absl::Status ReadRole(const Json& json, std::initializer_list<std::string_view> others, Role* role);

// Fails unless `json` is an object whose fields are all in `known`.
absl::Status CheckFields(const Json& json, const std::vector<std::string_view>& known);

}  // namespace skein::users

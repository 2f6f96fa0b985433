// Reads a file of users: of this broker, of mosquitto or of EMQX.
//
// Purpose: the entry to this folder, and the readers of the formats. docs/users.md describes each.
// Thread: pure, but for generated passwords. Errors: in Import::errors().
#pragma once

#include <string_view>

#include "broker/access/auth/rules_file.h"
#include "broker/access/users/import/import.h"

namespace skein::users {

Import ReadUsers(const SourceFile& file, const ImportSettings& settings);

// mosquitto's dynamic-security.json.
void ReadDynsec(std::string_view text, Import* import);
// What that file allows to anonymous clients: the roles of its anonymous group, then its defaults.
absl::StatusOr<auth::RulesPtr> AnonymousRulesOfDynsec(const SourceFile& file);
// CSV with a header, or JSON objects with the same names. Also reads EMQX's tables of
// users.
void ReadTable(std::string_view text, Import* import);

// Takes lines from the text up to the first that is neither empty nor a comment, and returns it.
std::string_view TakeContentLine(std::string_view* text);

}  // namespace skein::users

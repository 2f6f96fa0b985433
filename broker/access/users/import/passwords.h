// The password of an imported row: a hash, or a password in the clear.
//
// Purpose: many tables keep hashes in a column named `password`. A hash that was taken for the
// password would lock the device out, and let in every reader of the table. So a value that may be
// a hash is imported in the clear only if the settings say so. Thread: pure. Errors: a text with
// cause and remedy, which is empty on success and never quotes the value.
#pragma once

#include <string>
#include <string_view>

#include "broker/access/users/import/columns.h"
#include "broker/access/users/import/import.h"

namespace skein::users {

// True if the text is hexadecimal or base64, and has the size of a digest. A ':' or a '$' may join
// that digest to other parts, such as its salt.
bool HasFormOfDigest(std::string_view text);

// Returns what the settings lack to describe a hash algorithm.
std::string FlawOfHashSettings(const ImportSettings& settings);

// Puts a hash into *user, or a password in the clear into *password. `has_hash_column` says that
// the table has a column password_hash, to which ImportSettings::hash then refers.
std::string ReadPassword(const TableRow& row, bool has_hash_column, const ImportSettings& settings,
                         User* user, std::string* password);

}  // namespace skein::users

// Functions that hide the differences between versions of SQLite (docs/adr/0050).
//
// Purpose: replaces sums and logarithms, and adds the guards that PortableSql() calls. A guard
// returns its argument in a form that all versions read alike, or ends the statement. Thread: that
// of the query. Limits: linear, and charged.
#pragma once

#include <string>
#include <string_view>

struct sqlite3;

namespace skein::rules {

// Returns false if that fails.
bool AddPortableFunctions(sqlite3* database);

// The path that a text behind -> or ->> stands for.
std::string PathOfKey(std::string_view key);
bool IsPortablePath(std::string_view path);
inline constexpr const char* kJsonPathHelp =
    "a JSON path is written like $.a[0].\"PM2.5\" or $[#-1], without a quote or backslash in a key";

}  // namespace skein::rules

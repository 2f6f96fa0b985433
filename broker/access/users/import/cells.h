// What databases and spreadsheets write in place of a value.
//
// Purpose: keeps NULL, #N/A and their like from becoming a name, a password or a client id.
// Thread: pure. Errors: a text with cause and remedy, which never quotes a real password.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/users/import/columns.h"

namespace skein::users {

// Empties a cell that stands for no value. Returns why the cell cannot be used, or an empty string.
std::string CleanCell(TableColumn column, bool quoted, std::string* cell);

// Also accepts the true and false of spreadsheets in other languages. An empty cell is false.
std::optional<bool> ParseCellFlag(const std::string& cell);

// True for a comment, and for the ruled lines and the row count that a database's shell prints.
bool IsDecoration(const std::vector<std::string>& cells);

// #NAME?, #N/A, Err:502 and the like, in any language.
bool IsSpreadsheetError(std::string_view cell);

// True if MySQL or PostgreSQL may have escaped a character in this cell of a tab-separated file.
bool HasBackslashEscape(std::string_view cell);

}  // namespace skein::users

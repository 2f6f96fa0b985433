// Rewrites a statement so that all versions of SQLite give it one meaning (docs/adr/0050).
//
// Purpose: keys become full paths, and arguments on which the versions differ pass through the
// guards of portable_functions.h. The result also has the edits of AddMeanings(). Thread: pure.
#pragma once

#include <string>
#include <string_view>

namespace skein::rules {

// marks_elements: marks the objects and lists of json_each() as JSON. SQLite 3.45.1 does not do
// that, and all versions lose the mark in groups and windows. The result is then invalid if `value`
// is a column of another table.
std::string PortableSql(std::string_view sql, bool marks_elements);

}  // namespace skein::rules

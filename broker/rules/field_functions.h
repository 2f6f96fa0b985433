// The functions of a rule that read a field of JSON, such as as_number() (docs/reference/sql.md).
//
// Purpose: a field of another type gives NULL and a note. Their user data is the MessageTable.
// Thread: that of the query.
#pragma once

#include <span>
#include <string_view>

#include "broker/rules/sql_values.h"

namespace skein::rules {

std::span<const OwnFunction> FieldFunctions();

bool IsFieldPath(std::string_view path);
inline constexpr const char* kPathHelp = "a path is written like a.b[0].\"PM2.5\"";

}  // namespace skein::rules

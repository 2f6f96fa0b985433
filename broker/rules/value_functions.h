// The functions of a rule for numbers, texts, bytes and times (docs/reference/sql.md).
//
// Purpose: they depend only on their arguments, and not on SQLite's version or the clock. A NULL
// argument gives NULL. Errors: any other argument that does not fit ends the statement, so that no
// message is skipped in silence. Thread: that of the query. Limits: linear, and charged.
#pragma once

#include <span>

#include "broker/rules/sql_values.h"

namespace skein::rules {

std::span<const OwnFunction> ValueFunctions();

}  // namespace skein::rules

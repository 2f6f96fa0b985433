// Gives operators and functions the meaning that the author of a rule expects (docs/adr/0050).
//
// Purpose: in SQLite, 95 / 100 is 0, any text is greater than any number, and the payload ON has
// quotes. Such operations become calls of the functions in field_functions.h and value_functions.h.
// An operation whose types need no conversion stays as it is. Thread: pure.
#pragma once

#include "broker/rules/sql_edits.h"
#include "broker/rules/sql_tokens.h"

namespace skein::rules {

// It must be the first to wrap anything, because it turns operators into the commas of calls.
void AddMeanings(Tokens statement, SqlEdits* edits);

}  // namespace skein::rules

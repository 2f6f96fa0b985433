// Finds SQL that means something else in the rules of EMQX or AWS IoT (docs/adr/0075).
//
// Purpose: SQLite's results stay, so each such form gets a warning that names the right one.
// Thread: pure.
#pragma once

#include <cstddef>

#include "broker/rules/operand_types.h"
#include "broker/rules/sql_tokens.h"

namespace skein::rules {

// Returns null if the token is no such operator or function.
const char* DoubtOfNamesake(Tokens tokens, size_t at, const OperandTypes& types);

}  // namespace skein::rules

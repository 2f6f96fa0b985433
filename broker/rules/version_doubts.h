// The places of a statement whose meaning depends on the version of SQLite (docs/adr/0050).
//
// Purpose: what PortableSql() cannot rewrite is refused or gets a warning, with a portable form.
// Thread: pure.
#pragma once

#include <string_view>
#include <vector>

#include "broker/rules/operand_types.h"
#include "broker/rules/sql_tokens.h"

namespace skein::rules {

struct VersionDoubt {
  std::string_view token;
  const char* text;
};

// Of a form that always differs. Returns null if that token begins none.
const char* VersionMistake(Tokens tokens, size_t at);
// Of the forms that differ only for some values.
std::vector<VersionDoubt> VersionDoubts(Tokens tokens, const OperandTypes& types);

}  // namespace skein::rules

// The places of a statement whose meaning depends on the version of SQLite (docs/adr/0064).
//
// Purpose: what PortableSql() cannot rewrite gets a warning that names a portable form.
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

std::vector<VersionDoubt> VersionDoubts(Tokens tokens, const OperandTypes& types);

}  // namespace skein::rules

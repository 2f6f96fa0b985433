// Mistakes in the text of a statement that SQLite would accept. Thread: pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "absl/status/status.h"

namespace skein::rules {

inline constexpr size_t kMaxStatementBytes = 16u << 10;
inline constexpr size_t kMaxPatternBytes = 64;

// Refuses level[2], which SQLite reads as an alias; parameters; a second statement; and search
// patterns that are not short literals, because one search with those can take seconds.
absl::Status CheckSqlText(std::string_view sql);

bool IsOneLine(std::string_view sql);
// Returns true if a clause in capitals stands inside the -- comment. A comment that begins with a
// clause has disabled it on purpose.
bool HidesClause(std::string_view comment);
inline constexpr const char* kHiddenClauseHelp =
    "this comment hides the rest of its line, and YAML's > joins lines; use | or /* */";

// Returns INVALID_ARGUMENT with the text "line 2, column 7: cause". offset: in bytes.
absl::Status ErrorAt(std::string_view sql, size_t offset, std::string_view cause);

}  // namespace skein::rules

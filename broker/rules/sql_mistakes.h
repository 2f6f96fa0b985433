// Finds valid SQL that cannot mean what it says, such as `x <> NULL`.
//
// Purpose: new definitions are refused for these forms, but stored ones keep running. So unlike
// CheckSqlText(), this is no part of preparing a statement. Thread: pure.
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace skein::rules {

// The error has the position of the first mistake, and names the right form.
absl::Status FindSqlMistake(std::string_view sql);

}  // namespace skein::rules

// Finds valid SQL that cannot mean what it says, such as `payload > 80`.
//
// Purpose: releases have accepted these statements, so they keep running. docs/reference/sql.md
// lists the warnings. Thread: pure. Limits: each kind is named once, with its first position.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace skein::rules {

std::vector<std::string> SqlWarnings(std::string_view sql);

}  // namespace skein::rules

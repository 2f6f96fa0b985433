// Finds SQL that has two ordinary readings, such as substr(text, 5), which counts from 0 in EMQX.
//
// Purpose: the broker cannot know which is meant. docs/reference/sql.md lists the warnings.
// Thread: pure. Limits: each kind is named once, with its first position.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace skein::rules {

std::vector<std::string> SqlWarnings(std::string_view sql);

}  // namespace skein::rules

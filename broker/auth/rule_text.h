// Names and topic filters of access rules that cannot match what their author meant.
//
// Purpose: one judgment for both kinds of rule file. Each function returns the cause and the
// remedy, or an empty text. Thread: pure.
#pragma once

#include <string>
#include <string_view>

namespace skein::auth {

inline constexpr size_t kMaxRulesOfFile = 100'000;

// Of a user name, a client id or a filter: another encoding, invisible characters, quotes, what a
// templating tool has left.
std::string FlawOfText(std::string_view text);

// The same, and wildcards and placeholders of other products.
std::string FlawOfFilter(std::string_view filter);

// Of a name or a filter that may be meant as it is, but looks like the syntax of another tool: a
// negation, a regular expression, a variable. Only ever a warning.
std::string WarningOfText(std::string_view text);

// 'TEXT', fit for a terminal.
std::string Quoted(std::string_view text);

}  // namespace skein::auth

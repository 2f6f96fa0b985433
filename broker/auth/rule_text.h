// Names and topic filters of access rules that cannot match what their author meant.
//
// Purpose: one judgment for rules in any format. A flaw is the cause and the remedy, or an empty
// text. Thread: pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/auth/access_rules.h"

namespace skein::auth {

inline constexpr size_t kMaxRulesOfFile = 100'000;

// Of a user name, a client id or a filter: another encoding, invisible characters, quotes, what a
// templating tool has left.
std::string FlawOfText(std::string_view text);

// The same, and wildcards and placeholders of other products.
std::string FlawOfFilter(std::string_view filter);

// Of an entry of `users` or `clients`, and of one of `topics`.
std::string FlawOfRuleName(std::string_view name);
std::string FlawOfRuleFilter(const Rule& rule, std::string_view filter);
// The first of those, behind its entry. A grant has none: at worst it helps nobody.
std::string FlawOfDenial(const Rule& rule);

std::vector<std::string> SplitAtCommas(const std::string& text);
// "ann, bob" and "a/1,b/2", but not the subject "CN=ann,O=acme" or the topic "geo/1,2".
bool LooksLikeList(const std::string& text, bool topic);
// The texts that an entry of a denial stands for. Where that is open, both readings.
std::vector<std::string> ReadingsOfDenied(const std::string& text, bool topic);

// Of a name or a filter that may be meant as it is, but looks like the syntax of another tool: a
// negation, a regular expression, a variable. Only ever a warning.
std::string WarningOfText(std::string_view text);

// 'TEXT', fit for a terminal.
std::string Quoted(std::string_view text);

}  // namespace skein::auth

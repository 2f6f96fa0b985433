// Names and topic filters of access rules that cannot match what their author meant.
//
// Purpose: one judgment for rules in any format. Each FlawOf function returns the cause and the
// remedy, or an empty string if there is no flaw. Thread: pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <optional>
#include "broker/access/auth/access_rules.h"

namespace skein::auth {

inline constexpr size_t kMaxRulesOfFile = 100'000;

// Checks a user name, a client id or a filter for another encoding, invisible characters, quotes,
// and placeholders that a templating tool has left.
std::string FlawOfText(std::string_view text);

// Like FlawOfText(), and also finds the wildcards and placeholders of other products.
std::string FlawOfFilter(std::string_view filter);

// These check an entry of a rule: the first one of `users` or `clients`, the second one of
// `topics`.
std::string FlawOfRuleName(std::string_view name);
std::string FlawOfRuleFilter(const Rule& rule, std::string_view filter);
// Returns the first flawed entry of a deny rule, quoted and followed by its flaw. An allow rule is
// not checked: at worst it allows nothing.
std::string FlawOfDenial(const Rule& rule);

std::vector<std::string> SplitAtCommas(const std::string& text);
// True for "ann, bob" and "a/1,b/2", but not for the subject "CN=ann,O=acme" or the topic
// "geo/1,2".
bool LooksLikeList(const std::string& text, bool topic);
// Returns the names or filters that an entry of a deny rule stands for. An ambiguous entry, such as
// "ann, bob", yields both its parts and the whole text.
std::vector<std::string> ReadingsOfDenied(const std::string& text, bool topic);
// Replaces ${username} with %u, and ${clientid} with %c.
std::string WithOurPlaceholders(const std::string& filter);
// True for "dev-%c/#".
bool HasNameInsideLevel(std::string_view filter);
// Turns a rule as it was written into the rule that is enforced: its filters get our placeholders,
// and a denial gets all readings of its entries. A second call changes nothing, so an exported rule
// is imported unchanged.
void CompleteRule(Rule* rule);

// Returns a warning for a name or a filter that may be meant literally, but looks like the syntax
// of another tool: a negation, a regular expression, a variable.
std::string WarningOfText(std::string_view text);

// For brokers whose rules match "$share/GROUP/FILTER" as a whole: limits the rule to GROUP, unless
// that is a wildcard, and returns FILTER. Returns nothing if Rule::groups cannot express GROUP.
std::optional<std::string> TakeSharePrefix(std::string_view filter, Rule* rule);

// 'TEXT', fit for a terminal.
std::string Quoted(std::string_view text);

}  // namespace skein::auth

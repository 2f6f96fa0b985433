#include "broker/access/auth/rule_text.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"

namespace skein::auth {
namespace {

// No-break space, zero width space, byte order mark.
constexpr std::string_view kInvisible[] = {"\xC2\xA0", "\xE2\x80\x8B", "\xEF\xBB\xBF"};
// Includes the typographic quotes of word processors.
constexpr std::string_view kQuotes[] = {
    "\"", "'", "`", "\xE2\x80\x98", "\xE2\x80\x99", "\xE2\x80\x9C", "\xE2\x80\x9D", "\xE2\x80\x9E"};

// "%U", "%i", "{username}", "$clientid", "<client_id>".
bool IsForeignPlaceholder(const std::string& level) {
  if (level.size() == 2 && level[0] == '%')
    return absl::ascii_isalpha(static_cast<unsigned char>(level[1])) && level != "%u" &&
           level != "%c";
  if (level.find_first_of("$%{<") != 0) return false;
  std::string word = absl::AsciiStrToLower(level);
  std::erase_if(word, [](unsigned char c) { return !absl::ascii_isalpha(c); });
  return word == "username" || word == "clientid";
}

// "$USER", "%USER%", "$(USER)", "<%= user %>", "<nil>".
bool IsForeignVariable(std::string_view level) {
  if (level.find("$(") != level.npos || level.find("<%") != level.npos || level == "<nil>")
    return true;
  if (level.size() < 3 || !(level[0] == '$' || (level[0] == '%' && level.back() == '%')))
    return false;
  return level.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_%", 1) == level.npos;
}

bool IsSoundFilter(const std::string& text) {
  Rule trial;
  trial.filters = {WithOurPlaceholders(text)};
  return FlawOfDenial(trial).empty() && AccessRules(false).Add(trial).ok();
}

void AddReadingsOfDenied(bool topic, std::vector<std::string>* entries) {
  std::set<std::string> seen;
  for (const std::string& entry : std::exchange(*entries, {})) {
    for (std::string& reading : ReadingsOfDenied(entry, topic)) {
      if (seen.insert(reading).second) entries->push_back(std::move(reading));
    }
  }
}

}  // namespace

std::string FlawOfText(std::string_view text) {
  const auto at_an_end = [&](std::string_view part) {
    return text.starts_with(part) || text.ends_with(part);
  };
  const auto in_front = [&](std::string_view part) { return text.starts_with(part); };
  if (!mqtt::IsUtf8(text)) return "is not UTF-8; save the file as UTF-8";
  if (std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < ' '; }))
    return "has a line break or another control character; remove it";
  if (std::any_of(std::begin(kInvisible), std::end(kInvisible), at_an_end))
    return "begins or ends with an invisible character, such as a no-break space; remove it";
  if (std::any_of(std::begin(kQuotes), std::end(kQuotes), in_front))
    return "has quotes that count as part of it; remove them";
  if (const std::string_view left = FindPlaceholder(text); !left.empty())
    return absl::StrCat("has the unknown placeholder ", Quoted(left),
                        "; a topic may have %u and %c");
  return {};
}

std::string FlawOfFilter(std::string_view filter) {
  if (std::string flaw = FlawOfText(filter); !flaw.empty()) return flaw;
  for (const auto& part : absl::StrSplit(absl::string_view(filter.data(), filter.size()), '/')) {
    const std::string level(part);
    if (level.ends_with('*') || level == ">")
      return absl::StrCat("has ", Quoted(level), ", which is no wildcard; use + or #");
    if (IsForeignPlaceholder(level))
      return absl::StrCat("has the unknown placeholder ", Quoted(level), "; use %u or %c");
  }
  return {};
}

std::vector<std::string> SplitAtCommas(const std::string& text) {
  std::vector<std::string> parts = absl::StrSplit(text, ',', absl::SkipWhitespace());
  for (std::string& part : parts)
    absl::StripAsciiWhitespace(&part);
  return parts;
}

bool LooksLikeList(const std::string& text, bool topic) {
  if (text.find(',') == text.npos || text.find('=') != text.npos) return false;
  if (!topic || text.find(", ") != text.npos) return true;
  const std::vector<std::string> parts = SplitAtCommas(text);
  return std::all_of(parts.begin(), parts.end(),
                     [](const std::string& part) { return part.find('/') != part.npos; });
}

std::vector<std::string> ReadingsOfDenied(const std::string& text, bool topic) {
  std::vector<std::string> readings;
  if (LooksLikeList(text, topic)) {
    readings = SplitAtCommas(text);
  } else if (WithoutBlanks(text) != text) {
    readings.emplace_back(WithoutBlanks(text));
  }
  if (readings.empty() || text.find_first_of("+#*\n") == text.npos ||
      (topic && IsSoundFilter(text)))
    readings.push_back(text);
  return readings;
}

std::string WithOurPlaceholders(const std::string& filter) {
  return absl::StrReplaceAll(filter, {{"${username}", "%u"}, {"${clientid}", "%c"}});
}

bool HasNameInsideLevel(std::string_view filter) {
  while (!filter.empty()) {
    const std::string_view level = TakeField(&filter, '/');
    if (level.size() > 2 && (level.find("%u") != level.npos || level.find("%c") != level.npos))
      return true;
  }
  return false;
}

void CompleteRule(Rule* rule) {
  for (std::string& filter : rule->filters)
    filter = WithOurPlaceholders(filter);
  if (rule->allow) return;
  for (auto* const entries : {&rule->filters, &rule->users, &rule->client_ids, &rule->groups})
    AddReadingsOfDenied(entries == &rule->filters, entries);
}

std::string FlawOfRuleName(std::string_view name) {
  const size_t star = name.find('*');
  // The name in a wildcard certificate has "*.".
  if (star < name.size() - 1 && name[star + 1] != '.')
    return "has a * that is no wildcard; it is one only at the end";
  if (name == "%u" || name == "%c") return "is a placeholder for topics only";
  return FlawOfText(name);
}

std::string FlawOfRuleFilter(const Rule& rule, std::string_view filter) {
  if (!rule.literal) return FlawOfFilter(filter);
  if (filter.find("%u") != filter.npos || filter.find("%c") != filter.npos)
    return "has a placeholder, which a literal rule does not replace; remove 'literal'";
  if (filter.find_first_of("+#") != filter.npos && (rule.actions & (kAnySubscribe | kHistory)) == 0)
    return "is compared as text, and no client publishes to a wildcard; remove 'literal'";
  return FlawOfText(filter);
}

std::string FlawOfDenial(const Rule& rule) {
  if (rule.allow) return {};
  for (const auto* const entries : {&rule.users, &rule.client_ids, &rule.groups, &rule.filters}) {
    for (const std::string& entry : *entries) {
      const std::string flaw =
          entries == &rule.filters ? FlawOfRuleFilter(rule, entry) : FlawOfRuleName(entry);
      if (!flaw.empty()) return Quoted(entry) + " " + flaw;
    }
  }
  return {};
}

std::string WarningOfText(std::string_view text) {
  if (text.starts_with("$queue/"))
    return "does not cover the workers of a queue; name the jobs' topics, and the queue in "
           "'groups'";
  if (text.starts_with('!')) return "is taken as it is: ! is no negation; write a denial above it";
  if (text.starts_with('^') || text.ends_with(".*")) return "is not read as a regular expression";
  if (text.starts_with('[') && text.ends_with(']'))
    return "is one entry; write a list without quotes around it";
  if (text.find("\xC2\xA0") != text.npos)
    return "has a no-break space (U+00A0), which separates nothing";
  for (const auto& level : absl::StrSplit(absl::string_view(text.data(), text.size()), '/')) {
    // The first level of "$SYS/#" is no variable.
    const bool root = level.data() == text.data() && level.size() < text.size();
    if (!root && IsForeignVariable({level.data(), level.size()}))
      return "is taken as it is: variables are not replaced in this file";
  }
  return {};
}

std::optional<std::string> TakeSharePrefix(std::string_view filter, Rule* rule) {
  filter.remove_prefix(std::string_view("$share/").size());
  if (filter == "#") return "#";
  const size_t slash = filter.find('/');
  if (slash == 0 || slash == filter.npos) return std::nullopt;
  if (const std::string_view group = filter.substr(0, slash); group != "+") {
    if (group.find_first_of("+#*%") != group.npos || !FlawOfText(group).empty())
      return std::nullopt;
    rule->groups = {std::string(group)};
  }
  return std::string(filter.substr(slash + 1));
}

std::string Quoted(std::string_view text) {
  const std::string shown(text.substr(0, 200));
  return "'" + (mqtt::IsUtf8(shown) ? absl::Utf8SafeCHexEscape(shown) : absl::CHexEscape(shown)) +
         "'";
}

}  // namespace skein::auth

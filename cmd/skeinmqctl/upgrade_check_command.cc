// `skeinmqctl upgrade-check`: what this release changes for a running node of the last release.
// It only reads, and uses only operations that the last release has. Thread: called from main.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/operations/cluster.h"
#include "broker/admin/operations/definitions.h"
#include "broker/admin/operations/settings.h"
#include "broker/base/cluster_version.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/rules/portable_sql.h"
#include "broker/rules/query.h"
#include "broker/rules/sql_tokens.h"
#include "cmd/skeinmqctl/lost_rights.h"
#include "cmd/skeinmqctl/node_commands.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

// Returns a line for each finding, or nothing if the node's `code` is set.
using FindUpgradeLines = std::optional<std::vector<std::string>> (*)(AskedNode& node);

struct UpgradeSection {
  const char* key;  // for --json
  const char* title;
  FindUpgradeLines find;
};

struct DefinedSql {
  std::string key;  // such as checks/reading
  std::string sql;
  bool in_file = false;

  rules::Query ToQuery() const {
    using Kind = rules::Query::Kind;
    return {key.starts_with("checks/") ? Kind::kCondition : Kind::kSelect, sql};
  }
};

// Those of the API, and those of the asked node's files.
std::optional<std::vector<DefinedSql>> AskForDefinedSql(AskedNode& node) {
  const auto listed = node.Ask<ops::ListDefinitions>();
  const auto config = listed ? node.Ask<ops::GetConfig>() : std::nullopt;
  if (!config) return std::nullopt;
  std::map<std::string, std::string> values;
  for (const ops::ConfigValue& each : config->values)
    values[each.key] = each.value;
  std::vector<DefinedSql> all;
  for (const ops::Definition& each : listed->definitions) {
    const std::string field = each.kind == "checks" ? "require" : "select";
    DefinedSql found{each.kind + "/" + each.name, TextMember(each.fields.json(), field),
                     each.source == "file"};
    for (size_t i = 0; found.in_file; ++i) {
      const std::string record = each.kind + "[" + std::to_string(i) + "].";
      if (!values.contains(record + "name")) break;
      if (values[record + "name"] == each.name) found.sql = values[record + field];
    }
    if (!found.sql.empty()) all.push_back(std::move(found));
  }
  return all;
}

// A word that rules::PortableSql() adds where it gives an operation another meaning.
constexpr std::pair<const char*, const char*> kAddedWords[] = {
    {"skein_divide", "/ keeps the fraction; write trunc(a / b) to drop it"},
    {"mod", "% keeps the fraction"},
    {"skein_compare", "a text that holds a number is compared as that number"},
    {"skein_convert", "a quoted number counts as a number, and other texts no longer count as 0"},
    {"skein_unquote", "a JSON string is read without its quotes"},
    {"skein_length", "length() of a list counts its elements"},
    {"skein_payload", "hex(payload) and base64(payload) encode the payload's bytes"},
    {"'true'", "true and false stay booleans in JSON"},
    {"text", "a CAST to STRING gives a text"}};

// Returns null unless that token is a function whose results have changed.
const char* ChangeOfFunction(rules::Tokens tokens, size_t at) {
  const rules::Tokens rest = tokens.subspan(at + 1);
  const std::vector<rules::Tokens> arguments = rules::ArgumentsOf(rest);
  if (rules::IsAmong(tokens[at], {"like"}) &&
      !std::ranges::all_of(rules::TokenAt(rest, 0), absl::ascii_isascii))
    return "LIKE ignores the case of letters beyond A to Z";
  if (arguments.empty()) return nullptr;
  if (rules::IsAmong(tokens[at], {"upper", "lower"}))
    return "upper() and lower() also change letters beyond A to Z";
  const bool whole =
      rules::IsAmong(tokens[at], {"ceil", "floor", "mod"}) ||
      (rules::IsAmong(tokens[at], {"trunc"}) && !rules::HasAny(arguments[0], {"/"})) ||
      (rules::IsAmong(tokens[at], {"round"}) && (arguments.size() == 1 || arguments[1][0] == "0"));
  if (!whole || rules::IsAmong(rules::TokenAt(tokens, at - 2), {"cast"})) return nullptr;
  return "a whole result of round, ceil, floor, trunc or mod is written 2 instead of 2.0";
}

std::vector<const char*> ChangesOfSql(const std::string& sql) {
  const std::string rewritten = rules::PortableSql(sql, /*marks_elements=*/false);
  const std::vector<std::string_view> before = rules::Tokenize(sql);
  const std::vector<std::string_view> after = rules::Tokenize(rewritten);
  std::vector<const char*> changes;
  for (const auto& added : kAddedWords) {
    const auto is_it = [&added](std::string_view each) {
      return rules::IsAmong(each, {added.first});
    };
    if (std::ranges::count_if(after, is_it) > std::ranges::count_if(before, is_it))
      changes.push_back(added.second);
  }
  for (size_t at = 0; at < before.size(); ++at) {
    const char* const change = ChangeOfFunction(before, at);
    if (change != nullptr && std::ranges::count(changes, change) == 0) changes.push_back(change);
  }
  return changes;
}

std::optional<std::vector<std::string>> FindChangedResults(AskedNode& node) {
  const std::optional<std::vector<DefinedSql>> all = AskForDefinedSql(node);
  if (!all) return std::nullopt;
  std::vector<std::string> lines;
  for (const DefinedSql& each : *all) {
    if (!each.ToQuery().status().ok()) {
      // The API masks what may be a secret in a file's URLs, also within SQL.
      lines.push_back(each.key + ": unknown, because its SQL cannot be read here");
      continue;
    }
    for (const char* const change : ChangesOfSql(each.sql))
      lines.push_back(each.key + ": " + change);
  }
  return lines;
}

template <bool kInFile>
std::optional<std::vector<std::string>> FindSqlMistakes(AskedNode& node) {
  const std::optional<std::vector<DefinedSql>> all = AskForDefinedSql(node);
  if (!all) return std::nullopt;
  std::vector<std::string> lines;
  for (const DefinedSql& each : *all) {
    const absl::Status mistake =
        each.in_file == kInFile ? each.ToQuery().Mistake() : absl::OkStatus();
    if (!mistake.ok()) lines.push_back(each.key + ": " + std::string(mistake.message()));
  }
  return lines;
}

std::optional<std::vector<std::string>> FindLostRights(AskedNode& node) {
  const std::optional<std::vector<LostRight>> lost = RightsLostByUpgrade(node);
  if (!lost) return std::nullopt;
  std::vector<std::string> lines;
  for (const LostRight& each : *lost)
    lines.push_back(each.who + " " + each.loss + "; " + each.remedy);
  return lines;
}

std::optional<std::vector<std::string>> FindLowClusterVersion(AskedNode& node) {
  const auto cluster = node.Ask<ops::GetCluster>();
  if (!cluster) return std::nullopt;
  if (cluster->cluster_version >= kOldestClusterVersion) return std::vector<std::string>();
  return std::vector{absl::StrCat("the cluster version is ", cluster->cluster_version,
                                  ", and this release needs ", kOldestClusterVersion,
                                  "; run `skeinmqctl cluster finalize`")};
}

constexpr UpgradeSection kUpgradeSections[] = {
    {"first_steps", "What to do before the upgrade", FindLowClusterVersion},
    {"lost_rights", "Who loses a right", FindLostRights},
    {"refused_files", "SQL in the node's files that must change before the upgrade",
     FindSqlMistakes<true>},
    {"changed_results", "Rules and checks whose results can change", FindChangedResults},
    {"stored_mistakes", "Stored SQL that keeps running, but has a mistake", FindSqlMistakes<false>},
};

int CheckUpgrade(AskedNode& node) {
  nlohmann::json by_key;
  std::string text;
  for (const UpgradeSection& section : kUpgradeSections) {
    const std::optional<std::vector<std::string>> lines = section.find(node);
    if (!lines) return node.code;
    by_key[section.key] = *lines;
    if (!lines->empty()) text += std::string(section.title) + ":\n";
    for (const std::string& line : *lines)
      text += "  " + CellOf(line) + "\n";
  }
  node.out << (node.json ? JsonText(by_key) + "\n" : (text.empty() ? "nothing found\n" : text));
  return text.empty() ? kExitOk : kExitProblem;
}

}  // namespace

void AddUpgradeCheckCommand(CLI::App* app, NodeCommands* commands) {
  commands->Add(app, "upgrade-check",
                "List what this release changes for a node of the last release", CheckUpgrade);
}

}  // namespace skein::ctl

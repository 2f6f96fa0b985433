#include "cmd/skeinmqctl/admin_command.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "broker/admin/operations/clients.h"
#include "broker/shard/kernel/incident_log.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;
using OrderedJson = nlohmann::ordered_json;

constexpr size_t kMostRowsAPage = 1'000;

// Columns and fields know no objects: the members of "last_seen" become "last_seen.at" and so on.
Json WithFlatLastSeen(Json row) {
  if (!row.is_object() || !row.contains("last_seen")) return row;
  const Json seen = row["last_seen"];
  row.erase("last_seen");
  if (!seen.is_object()) return row;
  for (const auto& [name, value] : seen.items())
    row["last_seen." + name] = value;
  return row;
}

void KeepRows(const RowFilter& keep, OrderedJson* rows) {
  std::erase_if(rows->get_ref<OrderedJson::array_t&>(),
                [&](const OrderedJson& row) { return !keep(Json(row)); });
}

int PrintList(AskedNode& node, const OrderedJson& json, const char* list,
              const std::vector<JsonColumn>& columns) {
  if (node.json) {
    node.out << JsonLine(json);
    return kExitOk;
  }
  Json rows(json[list]);
  for (Json& row : rows)
    row = node.tenant.Shown(WithFlatLastSeen(std::move(row)));
  PrintTable(columns, rows, node.out);
  TellSilent(json, node.err);
  if (json.contains("next") && json["next"].is_string())
    node.err << "skeinmqctl: there are more (--limit, --all)\n";
  return kExitOk;
}

// Page after page, as many rows as are wanted, as one answer.
std::optional<OrderedJson> AskPages(AskedNode& node, const char* path, const char* list,
                                    const ListOptions& wanted) {
  std::optional<OrderedJson> all;
  OrderedJson next;
  do {
    const size_t have = all ? (*all)[list].size() : 0;
    const size_t page = wanted.all ? kMostRowsAPage : std::min(wanted.rows - have, kMostRowsAPage);
    HttpRequest request{"GET", path, wanted.query};
    request.query.emplace_back("limit", std::to_string(page));
    if (next.is_string()) request.query.emplace_back("cursor", next.get<std::string>());
    std::optional<OrderedJson> part = node.AskJson(request);
    if (!part) return std::nullopt;
    if (!part->contains(list) || !(*part)[list].is_array()) {
      node.NotUnderstood();
      return std::nullopt;
    }
    if (wanted.keep) KeepRows(wanted.keep, &(*part)[list]);
    if (!all) {
      all = std::move(part);
    } else {
      for (OrderedJson& row : (*part)[list])
        (*all)[list].push_back(std::move(row));
      (*all)["next"] = part->contains("next") ? (*part)["next"] : OrderedJson();
    }
    next = all->contains("next") ? (*all)["next"] : OrderedJson();
  } while (next.is_string() && (wanted.all || (*all)[list].size() < wanted.rows));
  return all;
}

}  // namespace

void ListOptions::AddRows(CLI::App* command) {
  auto* const limit =
      AddOption(command, "--limit", "N", &rows, "Show at most N rows (default: 100)")
          ->check(CLI::Range(1, 10'000'000));
  command->add_flag("--all", all, "Show all rows")->excludes(limit);
}
CLI::Option* ListOptions::AddQuery(CLI::App* command, const char* flag, const char* name,
                                   const char* type, const char* help) {
  const auto set = [this, name](const std::string& text) { query.emplace_back(name, text); };
  return command->add_option_function<std::string>(flag, set, help)->type_name(type);
}

void TellSilent(const Json& json, std::ostream& err) {
  if (!json.contains("silent_nodes") || !json["silent_nodes"].is_array()) return;
  for (const Json& node : json["silent_nodes"])
    err << "skeinmqctl: node " << (node.is_string() ? node.get<std::string>() : node.dump())
        << " does not answer: its part is missing here\n";
}

int ShowList(AskedNode& node, const char* path, const char* list, const ListOptions& wanted,
             const std::vector<JsonColumn>& columns) {
  const auto json = AskPages(node, path, list, wanted);
  if (!json) return node.code;
  return PrintList(node, *json, list, columns);
}

int ShowRows(AskedNode& node, const char* path, const char* list, const RowFilter& keep,
             const std::vector<JsonColumn>& columns) {
  auto json = node.AskJson({"GET", path});
  if (!json) return node.code;
  if (!(*json)[list].is_array()) return node.NotUnderstood();
  KeepRows(keep, &(*json)[list]);
  return PrintList(node, *json, list, columns);
}

int Do(AskedNode& node, const HttpRequest& request, const std::string& done) {
  const auto json = node.AskJson(request);
  return json ? node.Print(JsonLine(*json), done) : node.code;
}

}  // namespace skein::ctl

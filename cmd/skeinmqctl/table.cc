#include "cmd/skeinmqctl/table.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <ostream>

#include "broker/base/json_text.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {

void PrintRows(const std::vector<TextRow>& rows, std::ostream& out) {
  std::vector<size_t> widths;
  for (const TextRow& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i)
      widths[i] = std::max(widths[i], row[i].size());
  }
  for (const TextRow& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) {
      out << row[i];
      if (i + 1 < row.size()) out << std::string(widths[i] - row[i].size() + 2, ' ');
    }
    out << "\n";
  }
}

std::string CellOf(const ops::Any& value) {
  const ops::Json& json = value.json();
  if (json.is_null()) return "-";
  if (json.is_string()) return EscapeControls(json.get<std::string>());
  if (json.is_boolean()) return json.get<bool>() ? "yes" : "no";
  return EscapeControlsInJson(JsonText(nlohmann::json(json)));
}

std::vector<TextRow> FieldRows(const ops::Any& object) {
  std::vector<TextRow> rows;
  for (const auto& [name, value] : object.json().items()) {
    if (!value.is_structured()) rows.push_back({name, CellOf(ops::Any(value))});
  }
  std::ranges::sort(rows);
  return rows;
}

std::string TextOf(const nlohmann::json& row, const std::string& key) {
  const auto found = row.find(key);
  if (found == row.end() || found->is_null()) return "-";
  if (found->is_string()) return EscapeControls(found->get<std::string>());
  if (found->is_boolean()) return found->get<bool>() ? "yes" : "no";
  return EscapeControlsInJson(found->dump());
}

std::string RawTextOf(const nlohmann::json& row, const char* key) {
  return row.contains(key) && row[key].is_string() ? row[key].get<std::string>() : "";
}

const nlohmann::json* ListOf(const nlohmann::json& json, const char* key) {
  if (!json.contains(key) || !json[key].is_array()) return nullptr;
  const nlohmann::json& list = json[key];
  const bool objects = std::all_of(list.begin(), list.end(),
                                   [](const nlohmann::json& each) { return each.is_object(); });
  return objects ? &list : nullptr;
}

void PrintTable(const std::vector<JsonColumn>& columns, const nlohmann::json& rows,
                std::ostream& out) {
  std::vector<TextRow> texts(1);
  for (const JsonColumn& column : columns)
    texts[0].push_back(column.title);
  for (const nlohmann::json& row : rows) {
    if (!row.is_object()) continue;
    TextRow& text = texts.emplace_back();
    for (const JsonColumn& column : columns)
      text.push_back(TextOf(row, column.key));
  }
  PrintRows(texts, out);
}

void PrintFields(const nlohmann::json& object, std::ostream& out) {
  std::vector<TextRow> rows;
  for (const auto& [key, value] : object.items()) {
    if (!value.is_structured()) rows.push_back({key, TextOf(object, key)});
  }
  PrintRows(rows, out);
}

bool PrintProblems(const nlohmann::json& answer, std::ostream& out) {
  if (!answer.contains("problems")) return false;
  for (const nlohmann::json& problem : answer["problems"])
    out << "problem    " << TextOf(problem, "text") << " [" << TextOf(problem, "at") << "]\n";
  return !answer["problems"].empty();
}

}  // namespace skein::ctl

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

}  // namespace skein::ctl

#include "broker/access/users/import/csv.h"

#include <algorithm>

#include "absl/strings/str_replace.h"
#include "broker/base/typed_text.h"

namespace skein::users {

void CsvReader::SkipBlanks() {
  while (!rest_.empty() && rest_[0] != separator_ && (rest_[0] == ' ' || rest_[0] == '\t'))
    rest_.remove_prefix(1);
}

void CsvReader::ReadQuoted(Row* row) {
  std::string& cell = row->cells.back();
  do {
    rest_.remove_prefix(1);
    const size_t quote = rest_.find('"');
    const std::string_view part = rest_.substr(0, quote);
    line_ += static_cast<size_t>(std::count(part.begin(), part.end(), '\n'));
    cell.append(part);
    rest_.remove_prefix(std::min(rest_.size(), part.size() + 1));
    if (quote == rest_.npos) row->flaw = "a quote is not closed";
    if (rest_.starts_with('"')) cell += '"';
  } while (rest_.starts_with('"'));
  if (cell.size() >= 3 && cell.starts_with("=\"") && cell.ends_with('"'))
    cell = cell.substr(2, cell.size() - 3);
}

void CsvReader::ReadCell(Row* row) {
  row->cells.emplace_back();
  const size_t before = rest_.size();
  SkipBlanks();
  const bool indented = rest_.size() != before;
  if (rest_.starts_with("=\"")) rest_.remove_prefix(1);
  const bool quoted = rest_.starts_with('"');
  if (quoted) ReadQuoted(row);
  const char ends[] = {separator_, '\n'};
  const std::string_view raw = rest_.substr(0, rest_.find_first_of({ends, 2}));
  const std::string_view plain = WithoutBlanks(raw);
  rest_.remove_prefix(raw.size());
  const bool trimmed = indented || plain.size() != raw.size();
  row->forms.push_back(quoted ? Form::kQuoted : trimmed ? Form::kTrimmed : Form::kPlain);
  if (!quoted) row->cells.back() = plain;
  if (quoted && !plain.empty()) row->flaw = "text follows a closing quote; write a quote as \"\"";
}

std::optional<CsvReader::Row> CsvReader::Next() {
  while (!rest_.empty()) {
    Row row;
    row.line = line_;
    for (bool more = true; more;) {
      ReadCell(&row);
      if (row.cells.back().size() > kMostCellBytes) {
        row.flaw = "a cell has more than 65535 bytes; is a quote not closed?";
        row.cells.back().clear();
      }
      if (row.cells.size() > kMostCells) {
        row.flaw = "the row has more than 16384 cells";
        row.cells.pop_back();
        row.forms.pop_back();
      }
      more = rest_.starts_with(separator_);
      rest_.remove_prefix(rest_.empty() ? 0 : 1);
    }
    ++line_;
    const auto filled = [](const std::string& cell) { return !cell.empty(); };
    if (row.flaw != nullptr || std::any_of(row.cells.begin(), row.cells.end(), filled)) return row;
  }
  return std::nullopt;
}

std::string CsvCell(std::string_view text) {
  if (text.find_first_of(",;\"\t\n") == text.npos) return std::string(text);
  return '"' + absl::StrReplaceAll(std::string(text), {{"\"", "\"\""}}) + '"';
}

bool MayBeFormula(std::string_view cell) {
  constexpr std::string_view kFormulaMarks = "=+-@";
  constexpr std::string_view kBeforeCell = ",;\" \t\r\n";
  for (size_t at = 0; at < cell.size(); ++at) {
    const bool begins_cell = at == 0 || kBeforeCell.find(cell[at - 1]) != kBeforeCell.npos;
    if (begins_cell && kFormulaMarks.find(cell[at]) != kFormulaMarks.npos) return true;
  }
  return false;
}

}  // namespace skein::users

#include "broker/access/users/import/cells.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "broker/access/auth/rule_text.h"
#include "broker/base/typed_text.h"

namespace skein::users {
namespace {

constexpr std::string_view kDecimalDigits = "0123456789";
// Both lists are in lower case. The words of the second one can also be the name of a user.
constexpr std::string_view kNullMarks[] = {"null", "\\n", "(null)", "[null]", "<null>"};
constexpr std::string_view kDoubtfulMarks[] = {"none", "nil",  "nan",       "na",
                                               "n/a",  "<na>", "undefined", "-"};
// The errors that end with neither '!' nor '?'.
constexpr std::string_view kPlainErrorMarks[] = {"#N/A", "#NV",           "#N/D",   "#N/B",
                                                 "#Н/Д", "#GETTING_DATA", "#Error", "#Deleted"};
constexpr std::string_view kTrueWords[] = {"wahr", "vrai", "verdadero", "vero", "waar", "t"};
constexpr std::string_view kFalseWords[] = {"falsch", "faux", "falso", "onwaar", "f", ""};
constexpr char kUseJsonLines[] = "; if that text is meant, import this user from JSON Lines";

bool ConsistsOf(std::string_view text, std::string_view characters) {
  return !text.empty() && text.find_first_not_of(characters) == text.npos;
}

// "8.60123E+14": a spreadsheet has taken a serial number for a quantity, and rounded it.
bool IsRoundedNumber(std::string_view lower_case) {
  const size_t mark = lower_case.find("e+");
  return mark != lower_case.npos && ConsistsOf(lower_case.substr(0, mark), "0123456789.,") &&
         ConsistsOf(lower_case.substr(mark + 2), kDecimalDigits);
}

// What a database's client shows instead of a value: "****", "BLOB", "[BLOB - 64 B]", "<hidden>".
bool StandsForHiddenValue(std::string_view lower_case) {
  if (ConsistsOf(lower_case, "*#!") || lower_case == "blob") return true;
  if (lower_case.find_first_of("[(<") != 0 ||
      lower_case.find_last_of("])>") != lower_case.size() - 1)
    return false;
  constexpr std::string_view kWords[] = {"blob", "clob", "binary", "hidden", "redacted"};
  return std::ranges::any_of(
      kWords, [&](std::string_view word) { return lower_case.substr(1).starts_with(word); });
}

// "(2 rows)" of psql in any language, or "2 rows in set" of mysql.
bool IsRowCount(std::string_view line) {
  const size_t blank = line.find(' ');
  if (blank == line.npos) return false;
  if (line.starts_with('(') && line.ends_with(')'))
    return ConsistsOf(line.substr(1, blank - 1), kDecimalDigits);
  return ConsistsOf(line.substr(0, blank), kDecimalDigits) && line.find(" in set") != line.npos;
}

}  // namespace

bool IsSpreadsheetError(std::string_view cell) {
  if (cell.starts_with("Err:")) return ConsistsOf(cell.substr(4), kDecimalDigits);
  if (std::ranges::count(kPlainErrorMarks, cell) > 0) return true;
  if (cell.size() < 4 || cell[0] != '#' || !(cell.ends_with('!') || cell.ends_with('?')))
    return false;
  return std::ranges::all_of(cell.substr(1, cell.size() - 2), [](unsigned char c) {
    return absl::ascii_isupper(c) || !absl::ascii_isascii(c) || c == '/' || c == '0';
  });
}

std::string CleanCell(TableColumn column, bool quoted, std::string* cell) {
  const std::string word = absl::AsciiStrToLower(*cell);
  const bool null = std::ranges::count(kNullMarks, word) > 0;
  // Quotes set the text "NULL" apart in a database's export, but some programs quote every cell.
  if (null && column != kNameColumn && !(quoted && IsCredential(column))) {
    cell->clear();
    return {};
  }
  if (column != kNoteColumn && IsSpreadsheetError(*cell))
    return auth::Quoted(*cell) +
           " is a spreadsheet's error; format that column as text, and fill it again" +
           kUseJsonLines;
  const bool doubtful = column != kNameColumn && std::ranges::count(kDoubtfulMarks, word) > 0;
  // The users of several customers would share the tenant "nan". "na" is a region's usual name.
  const bool doubtful_tenant = column == kTenantColumn && doubtful && *cell != "na";
  if (!IsCredential(column) && !doubtful_tenant) return {};
  if (null || doubtful)
    return auth::Quoted(*cell) + " may stand for an empty cell; empty or fill the cell" +
           kUseJsonLines;
  if (StandsForHiddenValue(word))
    return auth::Quoted(*cell) + " stands for a hidden or locked value; export the value itself" +
           kUseJsonLines;
  if (word.starts_with("\\x") && ConsistsOf(word.substr(2), "0123456789abcdef"))
    return "a cell has PostgreSQL's form for binary data, \\x...; export that column as text";
  if (IsRoundedNumber(word))
    return "a spreadsheet has rounded a long number to the form 1.23E+14; format that column as "
           "text, and fill it again";
  return {};
}

std::optional<bool> ParseCellFlag(const std::string& cell) {
  const std::string word = absl::AsciiStrToLower(cell);
  if (std::ranges::count(kTrueWords, word) > 0) return true;
  if (std::ranges::count(kFalseWords, word) > 0) return false;
  return ParseBool(cell);
}

bool IsDecoration(const std::vector<std::string>& cells) {
  const auto is_ruled = [](const std::string& cell) {
    return cell.empty() || (ConsistsOf(cell, "-+: ") && cell.find("--") != cell.npos);
  };
  if (std::ranges::all_of(cells, is_ruled)) return true;
  const auto is_empty = [](const std::string& cell) { return cell.empty(); };
  if (!std::all_of(cells.begin() + 1, cells.end(), is_empty)) return false;
  return (cells[0].starts_with('#') && !IsSpreadsheetError(cells[0])) || IsRowCount(cells[0]);
}

bool HasBackslashEscape(std::string_view cell) {
  return cell.find("\\\\") != cell.npos || cell.find("\\t") != cell.npos ||
         cell.find("\\n") != cell.npos;
}

}  // namespace skein::users

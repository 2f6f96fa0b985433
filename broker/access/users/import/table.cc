// Users as a table, see read.h: our own columns, and those of EMQX.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/users/import/cells.h"
#include "broker/access/users/import/columns.h"
#include "broker/access/users/import/csv.h"
#include "broker/access/users/import/emqx_rules.h"
#include "broker/access/users/import/passwords.h"
#include "broker/access/users/import/read.h"
#include "broker/access/users/import/row_lines.h"
#include "broker/base/json_reader.h"
#include "broker/base/typed_text.h"

namespace skein::users {
namespace {

constexpr size_t kRowsAboveHeader = 20;

// Returns why the value cannot be used, or an empty string.
std::string ReadJsonCell(TableColumn column, const nlohmann::json& value, std::string* cell) {
  if (value.is_null()) return {};
  // A number does not keep its spelling: 1234.50 is 1234.5.
  const bool exact = value.is_string() || (value.is_number_integer() && column != kPasswordColumn);
  if (value.is_structured() || (IsCredential(column) && !exact))
    return "allowed: a text in quotes, not a number or another value";
  *cell = value.is_string() ? value.get<std::string>() : value.dump();
  return CleanCell(column, /*quoted=*/true, cell);
}

// Checks the columns that have no counterpart in a user.
std::string FlawOfUnusedCells(const TableRow& row) {
  if (!std::ranges::all_of(row[kRowNumberColumn], absl::ascii_isdigit))
    return "the column 'id' holds no row number; rename it to client_id, or leave it out with "
           "--ignore-column";
  return {};
}

class TableReader {
 public:
  explicit TableReader(Import* import)
      : import_(*import), settings_(import->settings()), rules_(import) {}

  void Read(std::string_view text) {
    std::string_view rest = text;
    const std::string_view first = TakeContentLine(&rest);
    if (first.starts_with('[')) {
      ReadList(text);
    } else if (first.starts_with('{')) {
      ReadObjectLines(text);
    } else {
      ReadCsv(text);
    }
    rules_.ReportUnused();
  }

 private:
  void ReadCsv(std::string_view text) {
    std::optional<CsvReader> reader = FindHeader(text);
    if (!reader.has_value()) return;
    while (const std::optional<CsvReader::Row> row = reader->Next()) {
      if (row->flaw != nullptr) {
        import_.Refuse(row->line, row->flaw);
      } else if (row->cells != titles_ && !IsDecoration(row->cells)) {
        ReadCells(*row, reader->separator());
      }
    }
  }

  void ReadList(std::string_view text) {
    const absl::StatusOr<nlohmann::json> rows = ReadJson(text);
    if (!rows.ok()) return import_.Refuse(0, std::string(rows.status().message()));
    const RowLines lines(text, "");
    for (size_t i = 0; i < rows->size(); ++i)
      ReadObject(lines[i], (*rows)[i]);
  }

  void ReadObjectLines(std::string_view text) {
    for (size_t number = 1; !text.empty(); ++number) {
      const std::string_view line = WithoutBlanks(TakeLine(&text));
      if (line.empty()) continue;
      const absl::StatusOr<nlohmann::json> object = ReadJson(line, {.subject = "the line"});
      object.ok() ? ReadObject(number, *object)
                  : import_.Refuse(number, std::string(object.status().message()));
    }
  }

  bool Has(TableColumn column) const { return std::ranges::count(columns_, column) > 0; }

  TableColumn UsedColumnOf(const std::string& title) const {
    return IsIgnored(title) ? kNoColumn : ColumnOf(title);
  }

  void ReadObject(size_t line, const nlohmann::json& object) {
    if (!object.is_object()) return import_.Refuse(line, "a JSON object is expected");
    TableRow row;
    columns_.clear();
    for (auto field = object.begin(); field != object.end(); ++field) {
      const TableColumn column = UsedColumnOf(field.key());
      if (column == kNoColumn) {
        LeaveOut(line, field.key());
        continue;
      }
      const std::string title = "the field " + auth::Quoted(field.key());
      if (Has(column)) return import_.Refuse(line, title + " and another one mean the same");
      columns_.push_back(column);
      if (const std::string flaw = ReadJsonCell(column, *field, &row[column]); !flaw.empty())
        return import_.Refuse(line, absl::StrCat(title, ": ", flaw));
    }
    AddRow(line, row);
  }

  // True if the row follows the line "sep=;", or a title and an empty row.
  static bool IsBelowTitle(std::string_view text, const CsvReader::Row& row) {
    const std::string_view first = TakeLine(&text);
    return row.line == 2 ? first.starts_with("sep=")
                         : row.line == 3 && WithoutBlanks(TakeLine(&text)).empty();
  }

  // A list of names without a header. Further cells are refused row by row.
  CsvReader ReadWithoutHeader(std::string_view text) {
    columns_ = {kNameColumn};
    const std::string_view line = text.substr(0, text.find('\n', text.find_first_not_of('\n')));
    const size_t separator = line.find_first_of(",;\t");
    const CsvReader reader(text, separator == line.npos ? ',' : line[separator]);
    CsvReader peek = reader;
    const std::optional<CsvReader::Row> first = peek.Next();
    const std::optional<CsvReader::Row> second = peek.Next();
    const auto has_digit = [](const CsvReader::Row& row) {
      return std::ranges::any_of(row.cells[0], absl::ascii_isdigit);
    };
    if (second && !IsDecoration(first->cells) && !has_digit(*first) && has_digit(*second)) {
      import_.Note(first->line, auth::Quoted(first->cells[0]) +
                                    " is taken as a user; a header has to be 'name'");
    }
    return reader;
  }

  // Returns a reader that is positioned after the header. A title and a line "sep=;" may precede
  // the header.
  std::optional<CsvReader> FindHeader(std::string_view text) {
    std::optional<CsvReader> best;
    CsvReader::Row header;
    ptrdiff_t most = 0;
    for (const char separator : {',', ';', '\t', '|'}) {
      CsvReader reader(text, separator);
      std::optional<CsvReader::Row> row;
      for (size_t i = 0; i < kRowsAboveHeader && (row = reader.Next()); ++i) {
        std::vector<TableColumn> columns(row->cells.size());
        std::ranges::transform(row->cells, columns.begin(),
                               [this](const std::string& title) { return UsedColumnOf(title); });
        const ptrdiff_t known = std::ssize(columns) - std::ranges::count(columns, kNoColumn);
        // In a plain list of names, one called "user" is no header.
        const bool may_be_user = columns.size() == 1 && i > 0 && !IsBelowTitle(text, *row);
        if (std::ranges::count(columns, kNameColumn) == 0 || may_be_user) continue;
        if (known <= most) break;
        most = known;
        best = reader;
        header = *row;
        columns_ = columns;
        break;
      }
    }
    if (best.has_value()) return CheckHeader(header) ? best : std::nullopt;
    if (settings_.passwords != ImportSettings::Passwords::kInFile) return ReadWithoutHeader(text);
    import_.Refuse(
        1, absl::StrCat(
               "there is no header with a column 'name'; known columns: ", kKnownColumns,
               "; separators: comma, semicolon, tab or |; for another kind of file give --format"));
    return std::nullopt;
  }

  bool CheckHeader(const CsvReader::Row& header) {
    titles_ = header.cells;
    if (header.flaw != nullptr) return import_.Refuse(header.line, header.flaw), false;
    const auto in_single_quotes = [](const std::string& title) { return title.starts_with('\''); };
    if (std::ranges::any_of(titles_, in_single_quotes)) {
      import_.Refuse(header.line,
                     "the cells have single quotes; export the table as CSV, with double quotes");
      return false;
    }
    for (size_t i = 0; i < columns_.size(); ++i) {
      const std::string title = auth::Quoted(titles_[i]);
      if (columns_[i] != kNoColumn && std::ranges::count(columns_, columns_[i]) > 1) {
        import_.Refuse(header.line,
                       "the column " + title +
                           " and another one mean the same; leave one out with --ignore-column");
        return false;
      }
      if (columns_[i] == kNoColumn && !titles_[i].empty()) LeaveOut(header.line, titles_[i]);
    }
    const bool has_passwords = Has(kPasswordColumn) || Has(kHashColumn);
    if (has_passwords || settings_.passwords != ImportSettings::Passwords::kInFile) return true;
    import_.Refuse(header.line,
                   "there is no column password or password_hash; `users generate --names` makes "
                   "passwords, and --no-password is for users with certificates");
    return false;
  }

  bool IsIgnored(const std::string& title) const {
    return std::ranges::count(settings_.ignored_columns, title) > 0;
  }

  void LeaveOut(size_t line, const std::string& title) {
    if (IsIgnored(title) || !left_out_.insert(title).second) return;
    const std::string column = "the column " + auth::Quoted(title);
    if (MayNameTenant(title))
      return import_.Refuse(line, column +
                                      " is unknown; if it has the users' tenants, rename it to "
                                      "'tenant', and otherwise remove it; known: " +
                                      kKnownColumns);
    if (IsDescriptive(title))
      return import_.Note(line, column + " is left out; known: " + kKnownColumns);
    import_.Refuse(line, absl::StrCat(column,
                                      " is unknown, and may be meant to restrict users; if "
                                      "it is not, add --ignore-column ",
                                      auth::Quoted(title), "; known: ", kKnownColumns));
  }

  void ReadCells(const CsvReader::Row& cells, char separator) {
    if (cells.cells[0].starts_with('#') && !IsSpreadsheetError(cells.cells[0])) {
      return import_.Refuse(cells.line,
                            "the row begins with '#' and has more cells; remove the separator "
                            "from a comment, or put another column first");
    }
    TableRow row;
    for (size_t i = 0; i < cells.cells.size(); ++i) {
      if (i >= columns_.size() && !cells.cells[i].empty()) {
        return import_.Refuse(cells.line,
                              absl::StrCat("the row has more than ", columns_.size(),
                                           " cells; put a cell with the separator in quotes",
                                           titles_.empty() ? ", or add a header with 'name'" : ""));
      }
      // A first column without a title numbers the rows.
      if (i > 0 && !cells.cells[i].empty() && titles_[i].empty() && !IsIgnored("")) {
        return import_.Refuse(cells.line, absl::StrCat("column ", i + 1,
                                                       " has a value but no "
                                                       "title; add one, or --ignore-column ''"));
      }
      if (i >= columns_.size() || columns_[i] == kNoColumn) continue;
      std::string& cell = row[columns_[i]] = cells.cells[i];
      const bool quoted = cells.forms[i] == CsvReader::Form::kQuoted;
      if (const std::string flaw = CleanCell(columns_[i], quoted, &cell); !flaw.empty())
        return import_.Refuse(cells.line, flaw);
      if (separator == '\t' && !quoted && IsCredential(columns_[i]) && HasBackslashEscape(cell))
        return import_.Refuse(cells.line,
                              "a backslash may be a database's escape; export the table as CSV, or "
                              "put the exact text in quotes");
      if (columns_[i] == kPasswordColumn && cells.forms[i] == CsvReader::Form::kTrimmed)
        import_.Note(cells.line, "blanks around the password are left out; quotes keep them");
    }
    AddRow(cells.line, row);
  }

  void AddRow(size_t line, const TableRow& row) {
    User user{row[kNameColumn]};
    std::string password;
    std::string flaw = FlawOfUnusedCells(row);
    if (flaw.empty()) flaw = ReadPassword(row, Has(kHashColumn), settings_, &user, &password);
    if (!flaw.empty()) return import_.Refuse(line, flaw);
    if (settings_.hash != "plain" && HasFormOfDigest(password) &&
        !std::exchange(noted_digest_, true))
      import_.Note(line,
                   "the password looks like a hash, but --device-secrets says that it is in the "
                   "clear; if it is a hash, give --hash");
    bool enabled = false;
    bool locked = false;
    for (const auto& [column, flag] :
         {std::pair(kSuperuserColumn, &user.superuser), std::pair(kEnabledColumn, &enabled),
          std::pair(kDisabledColumn, &user.disabled), std::pair(kLockedColumn, &locked)}) {
      const std::optional<bool> value = ParseCellFlag(row[column]);
      if (!value.has_value())
        return import_.Refuse(line, auth::Quoted(row[column]) + " is neither true nor false");
      *flag = *value;
    }
    if (Has(kEnabledColumn) && row[kEnabledColumn].empty())
      import_.Note(line, "the cell for 'enabled' is empty, so the user is disabled");
    user.disabled |= locked || (Has(kEnabledColumn) && !enabled);
    user.client_id = row[kClientIdColumn];
    user.tenant = row[kTenantColumn];
    if (Has(kTenantColumn)) import_.set_has_tenant_column();
    user.note = row[kNoteColumn];
    user.roles = absl::StrSplit(row[kRolesColumn], absl::ByAnyChar(",;|"), absl::SkipWhitespace());
    for (std::string& role : user.roles)
      absl::StripAsciiWhitespace(&role);
    rules_.GiveTo(&user);
    import_.AddUser(line, std::move(user), std::move(password));
  }

  Import& import_;
  const ImportSettings& settings_;
  EmqxRules rules_;
  std::vector<std::string> titles_;
  std::vector<TableColumn> columns_;  // by the place in a row
  std::set<std::string> left_out_;    // titles that have been reported
  bool noted_digest_ = false;
};

}  // namespace

void ReadTable(std::string_view text, Import* import) {
  TableReader(import).Read(text);
}

}  // namespace skein::users

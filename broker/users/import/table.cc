// Users as a table, see read.h: our own columns, and those of EMQX.
#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/auth/rule_text.h"
#include "broker/base/json_reader.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"
#include "broker/users/import/csv.h"
#include "broker/users/import/emqx_rules.h"
#include "broker/users/import/read.h"
#include "broker/users/import/row_lines.h"

namespace skein::users {
namespace {

enum TableColumn : uint8_t {
  kNameColumn,
  kPasswordColumn,
  kHashColumn,
  kSaltColumn,
  kSuperuserColumn,
  kClientIdColumn,
  kRolesColumn,
  kDisabledColumn,
  kEnabledColumn,
  kNoteColumn,
  kNoColumn,
};
using TableRow = std::array<std::string, kNoColumn>;

// Titles in lower case, without what is neither letter nor digit.
constexpr std::pair<std::string_view, TableColumn> kColumnTitles[] = {
    {"name", kNameColumn},           {"userid", kNameColumn},
    {"username", kNameColumn},       {"user", kNameColumn},
    {"password", kPasswordColumn},   {"passwordhash", kHashColumn},
    {"salt", kSaltColumn},           {"issuperuser", kSuperuserColumn},
    {"superuser", kSuperuserColumn}, {"clientid", kClientIdColumn},
    {"roles", kRolesColumn},         {"role", kRolesColumn},
    {"disabled", kDisabledColumn},   {"note", kNoteColumn},
    {"enabled", kEnabledColumn},     {"active", kEnabledColumn}};
constexpr char kKnownColumns[] =
    "name (or user_id), password, password_hash, salt, superuser (or is_superuser), client_id, "
    "roles, disabled, enabled (or active), note";
// Unknown columns that only describe a device or a person. Any other may be meant to restrict.
constexpr std::string_view kDescriptiveTitles[] = {
    "building",   "city",         "comment",     "comments",     "company",    "contact",
    "country",    "created",      "createdat",   "customer",     "department", "description",
    "devicename", "devicetype",   "displayname", "email",        "firmware",   "firstname",
    "floor",      "fullname",     "iccid",       "imei",         "label",      "lastname",
    "latitude",   "location",     "longitude",   "manufacturer", "model",      "notes",
    "owner",      "phone",        "place",       "remark",       "remarks",    "room",
    "serial",     "serialnumber", "site",        "vendor"};
constexpr size_t kRowsAboveHeader = 20;

std::string PlainTitle(std::string title) {
  absl::AsciiStrToLower(&title);
  std::erase_if(title, [](unsigned char c) { return !absl::ascii_isalnum(c); });
  return title;
}

TableColumn ColumnOf(const std::string& written) {
  const std::string title = PlainTitle(written);
  for (const auto& [known, column] : kColumnTitles) {
    if (title == known) return column;
  }
  return kNoColumn;
}

// Also accepts the true and false of spreadsheets in other languages.
std::optional<bool> ParseCellFlag(const std::string& cell) {
  const std::string word = absl::AsciiStrToLower(cell);
  for (const char* const yes : {"wahr", "vrai", "verdadero", "vero", "waar", "t"}) {
    if (word == yes) return true;
  }
  for (const char* const no : {"falsch", "faux", "falso", "onwaar", "f", ""}) {
    if (word == no) return false;
  }
  return ParseBool(cell);
}

// "8.60123E+14": a spreadsheet has taken a serial number for a quantity, and rounded it.
bool IsRoundedNumber(const std::string& cell) {
  const size_t mark = cell.find("E+");
  return mark != cell.npos && mark > 0 && cell.find_first_not_of("0123456789.,") == mark &&
         cell.find_first_not_of("0123456789", mark + 2) == cell.npos;
}

std::optional<auth::PasswordHash::Digest> EmqxDigest(const std::string& name) {
  return auth::ParseDigest(name == "sha" ? "sha1" : name);
}

// Returns what the settings lack to describe EMQX's hash algorithm, or an empty string.
std::string FlawOfHashSettings(const ImportSettings& settings) {
  const std::string& hash = settings.hash;
  if (hash.empty()) {
    return "the rows do not say how they were hashed; give --hash and --salt-position as in EMQX's "
           "password_hash_algorithm";
  }
  if (hash == "pbkdf2" && (!EmqxDigest(settings.mac) || settings.iterations == 0))
    return "--hash pbkdf2 needs --mac and --pbkdf2-iterations, as EMQX's mac_fun and iterations";
  if (hash != "pbkdf2" && hash != "bcrypt" && settings.salt_position.empty())
    return "--salt-position is missing: prefix, suffix or disable, as EMQX's salt_position";
  if (hash == "plain" && settings.salt_position != "disable")
    return "--hash plain needs --salt-position disable";
  return {};
}

// The salt is used as literal text, even if it looks hexadecimal.
std::optional<auth::PasswordHash> EmqxHash(const TableRow& row, const ImportSettings& settings) {
  using Hash = auth::PasswordHash;
  const std::string& hex = row[kHashColumn];
  const bool pbkdf2 = settings.hash == "pbkdf2";
  const std::optional<Hash::Digest> digest = EmqxDigest(pbkdf2 ? settings.mac : settings.hash);
  if (!digest || hex.size() % 2 != 0 || !std::all_of(hex.begin(), hex.end(), absl::ascii_isxdigit))
    return std::nullopt;
  const bool salted = pbkdf2 || settings.salt_position != "disable";
  return Hash::FromParts({pbkdf2 ? Hash::Kind::kPbkdf2 : Hash::Kind::kSalted, *digest,
                          pbkdf2 ? settings.iterations : 0,
                          !pbkdf2 && settings.salt_position == "prefix",
                          salted ? row[kSaltColumn] : "", absl::HexStringToBytes(hex)});
}

class TableReader {
 public:
  explicit TableReader(Import* import)
      : import_(*import), settings_(import->settings()), rules_(import) {}

  void ReadCsv(std::string_view text) {
    std::optional<CsvReader> reader = FindHeader(text);
    if (!reader.has_value()) return;
    while (const std::optional<CsvReader::Row> row = reader->Next()) {
      if (row->flaw != nullptr) {
        import_.Refuse(row->line, row->flaw);
      } else if (row->cells != titles_ && !IsComment(*row)) {
        ReadCells(*row);
      }
    }
  }

  void ReadList(std::string_view text) {
    const absl::StatusOr<nlohmann::json> rows = ReadJson(text);
    if (!rows.ok()) return import_.Refuse(0, std::string(rows.status().message()));
    const RowLines lines(text, "");
    for (size_t i = 0; i < rows->size(); ++i) {
      const nlohmann::json& object = (*rows)[i];
      TableRow row;
      std::string flaw = object.is_object() ? "" : "a JSON object is expected";
      columns_.clear();
      for (auto field = object.begin(); flaw.empty() && field != object.end(); ++field) {
        const TableColumn column = ColumnOf(field.key());
        if (column == kNoColumn || field->is_structured()) {
          flaw = absl::StrCat(auth::Quoted(field.key()), ": allowed: a text in ", kKnownColumns);
        } else if (std::ranges::count(columns_, column) > 0) {
          flaw = "the field " + auth::Quoted(field.key()) + " and another one mean the same";
        } else if (!field->is_null()) {
          row[column] = field->is_string() ? field->get<std::string>() : field->dump();
        }
        columns_.push_back(column);
      }
      has_enabled_ = std::ranges::count(columns_, kEnabledColumn) > 0;
      flaw.empty() ? AddRow(lines[i], row) : import_.Refuse(lines[i], flaw);
    }
  }

  void Finish() { rules_.ReportUnused(); }

 private:
  static bool IsComment(const CsvReader::Row& row) {
    const auto is_empty = [](const std::string& cell) { return cell.empty(); };
    return row.cells[0].starts_with('#') &&
           std::all_of(row.cells.begin() + 1, row.cells.end(), is_empty);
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
    if (second && !IsComment(*first) && !has_digit(*first) && has_digit(*second)) {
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
        std::transform(row->cells.begin(), row->cells.end(), columns.begin(), ColumnOf);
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
    import_.Refuse(1, absl::StrCat("there is no header with a column 'name'; known columns: ",
                                   kKnownColumns, "; for another kind of file give --format"));
    return std::nullopt;
  }

  bool CheckHeader(const CsvReader::Row& header) {
    titles_ = header.cells;
    has_enabled_ = std::ranges::count(columns_, kEnabledColumn) > 0;
    if (header.flaw != nullptr) return import_.Refuse(header.line, header.flaw), false;
    for (size_t i = 0; i < columns_.size(); ++i) {
      const std::string title = auth::Quoted(titles_[i]);
      if (columns_[i] != kNoColumn && std::ranges::count(columns_, columns_[i]) > 1) {
        import_.Refuse(header.line, "the column " + title + " and another one mean the same");
        return false;
      }
      if (columns_[i] == kNoColumn && !titles_[i].empty()) LeaveOut(header.line, titles_[i]);
    }
    const bool has_passwords = std::ranges::count(columns_, kPasswordColumn) > 0 ||
                               std::ranges::count(columns_, kHashColumn) > 0;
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
    if (IsIgnored(title)) return;
    const std::string column = "the column " + auth::Quoted(title);
    if (std::ranges::count(kDescriptiveTitles, PlainTitle(title)) > 0)
      return import_.Note(line, column + " is left out; known: " + kKnownColumns);
    import_.Refuse(line, absl::StrCat(column,
                                      " is unknown, and may be meant to restrict users; if "
                                      "it is not, add --ignore-column ",
                                      auth::Quoted(title), "; known: ", kKnownColumns));
  }

  void ReadCells(const CsvReader::Row& cells) {
    if (cells.cells[0].starts_with('#')) {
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
      row[columns_[i]] = cells.cells[i];
      if (columns_[i] == kPasswordColumn && cells.trimmed[i])
        import_.Note(cells.line, "blanks around the password are left out; quotes keep them");
    }
    AddRow(cells.line, row);
  }

  // Puts a hash into *user, or a password in the clear into *password. Returns an error text, or an
  // empty string on success.
  std::string ReadPassword(const TableRow& row, User* user, std::string* password) {
    const std::string& text = row[kHashColumn];
    *password = settings_.hash == "plain" && !text.empty() ? text : row[kPasswordColumn];
    if (!text.empty() && !row[kPasswordColumn].empty())
      return "the row has both a password and a password_hash";
    if (!mqtt::IsUtf8(*password)) return "the password is not UTF-8; save the file as CSV UTF-8";
    if (!password->empty()) return {};
    if (text.empty())
      return settings_.passwords == ImportSettings::Passwords::kInFile ? "the password is empty"
                                                                       : "";
    const bool whole = text.starts_with('$');
    if (std::string flaw = FlawOfHashSettings(settings_); !whole && !flaw.empty()) return flaw;
    std::optional<auth::PasswordHash> hash =
        whole ? auth::PasswordHash::Parse(text) : EmqxHash(row, settings_);
    if (!hash.has_value() && whole) return absl::StrCat("password_hash: ", auth::kNoKnownHash);
    if (!hash.has_value()) {
      return absl::StrCat("password_hash: its ", text.size(), " characters are no ", settings_.hash,
                          " hash; check --hash");
    }
    user->passwords.push_back(*std::move(hash));
    return {};
  }

  void AddRow(size_t line, const TableRow& row) {
    for (const TableColumn column : {kNameColumn, kPasswordColumn, kSaltColumn, kClientIdColumn}) {
      if (!IsRoundedNumber(row[column])) continue;
      return import_.Refuse(line,
                            "a spreadsheet has rounded a long number to the form 1.23E+14; format "
                            "that column as text, and fill it again");
    }
    User user{row[kNameColumn]};
    std::string password;
    if (const std::string flaw = ReadPassword(row, &user, &password); !flaw.empty())
      return import_.Refuse(line, flaw);
    bool enabled = false;
    for (const auto& [column, flag] :
         {std::pair(kSuperuserColumn, &user.superuser), std::pair(kEnabledColumn, &enabled),
          std::pair(kDisabledColumn, &user.disabled)}) {
      const std::optional<bool> value = ParseCellFlag(row[column]);
      if (!value.has_value())
        return import_.Refuse(line, auth::Quoted(row[column]) + " is neither true nor false");
      *flag = *value;
    }
    user.disabled |= has_enabled_ && !enabled;
    user.client_id = row[kClientIdColumn];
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
  bool has_enabled_ = false;
};

}  // namespace

void ReadTable(std::string_view text, Import* import) {
  if (const std::string flaw = FlawOfHashSettings(import->settings());
      !import->settings().hash.empty() && !flaw.empty())
    return import->Refuse(0, flaw);
  TableReader reader(import);
  const size_t first = text.find_first_not_of(" \t\n");
  first != text.npos&& text[first] == '[' ? reader.ReadList(text) : reader.ReadCsv(text);
  reader.Finish();
}

}  // namespace skein::users

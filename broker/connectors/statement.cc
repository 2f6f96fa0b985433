#include "broker/connectors/statement.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {
namespace {

// The column payload_bytes stands between these two, if the statement names it.
constexpr const char* kMessagesColumns =
    "messages AS (SELECT n, id, time, topic, string_to_array(topic, '/') AS level, retain, "
    "client_id, username, payload, payload_base64, content_type, response_topic, "
    "correlation_base64, user_properties";
constexpr const char* kMessagesSource =
    " FROM ROWS FROM (jsonb_to_recordset($1::jsonb) AS (id uuid, time timestamptz, topic text, "
    "retain boolean, client_id text, username text, payload jsonb, payload_base64 text, "
    "bytes text, content_type text, response_topic text, correlation_base64 text, "
    "user_properties jsonb)) WITH ORDINALITY AS m (id, time, topic, retain, client_id, username, "
    "payload, payload_base64, bytes, content_type, response_topic, correlation_base64, "
    "user_properties, n))";
constexpr const char* kArchiveColumns =
    "id, time, topic, retain, client_id, username, payload, payload_bytes, content_type, "
    "response_topic, correlation_base64, user_properties";

bool IsNameCharacter(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '$' ||
         static_cast<unsigned char>(c) >= 0x80;
}

// Overwrites the first token with blanks if it is that keyword, so that the rest keeps its place.
bool BlankOutKeyword(std::string_view keyword, std::string* sql) {
  const size_t at = SkipToToken(*sql, 0);
  const size_t end = at + keyword.size();
  if (!absl::EqualsIgnoreCase(sql->substr(at, keyword.size()), AsAbsl(keyword)) ||
      (end < sql->size() && IsNameCharacter((*sql)[end])))
    return false;
  sql->replace(at, keyword.size(), keyword.size(), ' ');
  return true;
}

// NAME or SCHEMA.NAME, each plain or in double quotes.
bool IsTableName(std::string_view name) {
  for (int part = 0; part < 2; ++part) {
    const bool quoted = name.starts_with('"');
    const size_t end = quoted ? name.find('"', 1) + 1 : std::min(name.find('.'), name.size());
    if (end <= (quoted ? 2 : 0)) return false;
    if (!quoted && !absl::c_all_of(name.substr(0, end), IsNameCharacter)) return false;
    if (end == name.size()) return true;
    if (name[end] != '.') return false;
    name.remove_prefix(end + 1);
  }
  return false;
}

// Looks for the operators, subscripts and functions of jsonb.
bool ReadsJsonKeys(std::string_view sql) {
  constexpr const char* kSigns[] = {"->", "#>", "@>",       "<@",    "@@",
                                    "?",  "['", "payload[", "json_", "jsonb_"};
  const std::string lower = absl::AsciiStrToLower(AsAbsl(sql));
  return absl::c_any_of(kSigns, [&](const char* sign) { return absl::StrContains(lower, sign); });
}

}  // namespace

size_t SkipToToken(std::string_view sql, size_t at) {
  for (size_t depth = 0; at < sql.size();) {
    const std::string_view rest = sql.substr(at);
    if (rest.starts_with("/*")) {
      ++depth;
      at += 2;
    } else if (depth > 0 && rest.starts_with("*/")) {
      --depth;
      at += 2;
    } else if (depth == 0 && rest.starts_with("--")) {
      at = std::min(sql.find('\n', at), sql.size());
    } else if (depth > 0 || absl::ascii_isspace(static_cast<unsigned char>(rest[0]))) {
      ++at;
    } else {
      break;
    }
  }
  return at;
}

bool Mentions(std::string_view sql, std::string_view name) {
  const std::string lower = absl::AsciiStrToLower(AsAbsl(sql));
  for (size_t at = lower.find(name); at != lower.npos; at = lower.find(name, at + 1)) {
    if (at == 0 || (lower[at - 1] != '\'' && !IsNameCharacter(lower[at - 1]))) return true;
  }
  return false;
}

std::string PrintableError(std::string_view text) {
  constexpr size_t kShown = 300;
  std::string shown;
  size_t taken = 0;
  for (; taken < text.size() && shown.size() < kShown; ++taken) {
    const char c = text[taken];
    shown += c >= ' ' && c <= '~' ? std::string(1, c) : "\\x" + absl::BytesToHexString({&c, 1});
  }
  return taken < text.size() ? shown + "..." : shown;
}

Verdict VerdictOfSqlState(std::string_view state) {
  // Unsupported (NaN as an integer), cardinality, data, constraints, WITH CHECK OPTION, limits,
  // RAISE in PL/pgSQL.
  constexpr std::string_view kOfTheMessage[] = {"0A", "21", "22", "23", "44", "54", "P0"};
  // A message causes this error if its text is cast to jsonpath or tsquery. A syntax error in the
  // statement itself also shows in the run without messages.
  constexpr std::string_view kSyntaxError = "42601";
  // Connection, rollback, resources, locks, intervention, system, internal.
  constexpr std::string_view kPassing[] = {"08", "40", "53", "55", "57", "58", "XX"};
  if (absl::c_linear_search(kOfTheMessage, state.substr(0, 2)) || state == kSyntaxError)
    return Verdict::kRefused;
  const bool later = absl::c_linear_search(kPassing, state.substr(0, 2)) || state == kReadOnlyState;
  return later ? Verdict::kLater : Verdict::kBadTarget;
}

absl::Status Statement::Check(const Spec& spec) {
  if (spec.sql.empty() == spec.table.empty())
    return absl::InvalidArgumentError("sql, table: exactly one of them is needed");
  if (!spec.table.empty()) {
    if (IsTableName(spec.table) && mqtt::IsUtf8(spec.table)) return absl::OkStatus();
    return absl::InvalidArgumentError("table: allowed: NAME or SCHEMA.NAME, as SQL writes them");
  }
  if (spec.sql.size() > kMaxSqlBytes || !mqtt::IsUtf8(spec.sql))
    return absl::InvalidArgumentError("sql: allowed: up to 64 KiB of UTF-8");
  for (size_t at = spec.sql.find("${"); at != spec.sql.npos; at = spec.sql.find("${", at + 1)) {
    if (at > 0 && IsNameCharacter(spec.sql[at - 1])) continue;  // the end of a dollar quote
    return absl::InvalidArgumentError(
        "sql: ${...} is not replaced here; select from `messages`, which has columns such as "
        "topic, level[2], payload and client_id");
  }
  if (!Mentions(spec.sql, "messages"))
    return absl::InvalidArgumentError(
        "sql: the statement has to read `messages`, as in INSERT INTO t SELECT id, payload FROM "
        "messages");
  return absl::OkStatus();
}

Statement::Statement(const Spec& spec) {
  std::string sql = spec.sql;
  if (sql.empty())
    sql = absl::StrCat("INSERT INTO ", spec.table, " (", kArchiveColumns, ") SELECT ",
                       kArchiveColumns, " FROM messages ON CONFLICT DO NOTHING");
  fields_ = {.origin = true, .for_jsonb = true, .bytes = Mentions(sql, "payload_bytes")};
  reads_keys_ = ReadsJsonKeys(spec.sql);
  const bool with = BlankOutKeyword("with", &sql);
  const bool recursive = with && BlankOutKeyword("recursive", &sql);
  text_ = absl::StrCat(recursive ? "WITH RECURSIVE " : "WITH ", kMessagesColumns,
                       fields_.bytes ? ", decode(bytes, 'base64') AS payload_bytes" : "",
                       kMessagesSource, with ? ",\n" : "\n");
  own_bytes_ = spec.sql.empty() ? std::string::npos : text_.size();
  text_ += sql;
}

// The generated prefix is ASCII, so it has as many characters as bytes.
std::string Statement::PlaceOf(size_t position) const {
  if (position <= own_bytes_) return "";
  size_t line = 1;
  size_t column = 1;
  size_t before = position - own_bytes_ - 1;
  for (size_t at = own_bytes_; at < text_.size() && before > 0; ++at) {
    if ((text_[at] & 0xC0) == 0x80) continue;  // within a character
    --before;
    line += text_[at] == '\n' ? 1u : 0u;
    column = text_[at] == '\n' ? 1 : column + 1;
  }
  return absl::StrCat(" (sql, line ", line, ", column ", column, ")");
}

Result Statement::Judge(const SqlError& error) const {
  Verdict verdict = VerdictOfSqlState(error.state);
  // Row-level security refuses a row with the SQLSTATE of missing rights.
  if (error.function == "ExecWithCheckOptions") verdict = Verdict::kRefused;
  // A statement with $2 fails with the SQLSTATE of a broken connection.
  if (error.function == "exec_bind_message") verdict = Verdict::kBadTarget;
  // A database that has run out of transaction ids answers with the SQLSTATE of a value that is too
  // large.
  if (error.function == "GetNewTransactionId" || error.function == "GetNewMultiXactId")
    verdict = Verdict::kLater;
  Result result{verdict, absl::StrCat(PrintableError(error.state), ": ",
                                      PrintableError(error.message), PlaceOf(error.position))};
  result.ambiguous = verdict != Verdict::kRefused && error.state != kReadOnlyState;
  return result;
}

}  // namespace skein::connectors

#include "broker/rules/query.h"

#include <sqlite3.h>

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/base/status.h"
#include "broker/rules/budget.h"
#include "broker/rules/message_table.h"
#include "broker/rules/portable_functions.h"
#include "broker/rules/portable_sql.h"
#include "broker/rules/sql_mistakes.h"
#include "broker/rules/sql_text.h"
#include "broker/rules/sql_tokens.h"
#include "broker/rules/sql_warnings.h"

namespace skein::rules {
namespace {

// Each is deterministic, exists in SQLite 3.40, and takes linear time after CheckSqlText().
constexpr const char* kAllowedFunctions =
    "number text as_number as_text level property "
    "base64 unbase64 unhex uint_be uint_le int_be int_le float_be float_le format_time parse_time "
    "strftime unixepoch skein_json skein_key skein_path skein_value "
    "skein_compare skein_convert skein_divide skein_length skein_payload skein_unquote "
    "-> ->> json json_array json_array_length json_extract json_group_array json_group_object "
    "json_insert json_object json_quote json_remove json_replace json_set json_type "
    "char glob hex instr length like lower ltrim replace rtrim substr substring trim unicode upper "
    "abs acos asin atan atan2 ceil cos degrees exp floor ln log10 log2 mod pi pow power radians "
    "round sign sin sqrt tan trunc "
    "coalesce ifnull iif nullif typeof avg count group_concat max min sum total";
constexpr std::string_view kResultColumns[] = {"topic", "payload", "content_type", "retain",
                                               "qos",   "due",     "due_id"};
constexpr std::string_view kConditionPrefix = "SELECT 1 FROM messages WHERE (";
constexpr const char* kOnlySelect =
    "allowed: a SELECT from messages and json_each, without recursion";
constexpr size_t kValueBytesPerPayloadByte = 4;

int Authorize(void* /*unused*/, int action, const char* table, const char* function,
              const char* /*database*/, const char* /*view*/) {
  bool allowed = action == SQLITE_SELECT;
  if (action == SQLITE_READ)
    allowed = !absl::StartsWithIgnoreCase(table, "sqlite_") &&
              !absl::StartsWithIgnoreCase(table, "pragma_");
  if (action == SQLITE_FUNCTION)
    allowed = absl::c_linear_search(absl::StrSplit(kAllowedFunctions, ' '), function);
  return allowed ? SQLITE_OK : SQLITE_DENY;
}

size_t OffsetOrStart(std::string_view sql, std::string_view name) {
  const size_t offset = sql.find(name);
  return offset == std::string_view::npos ? 0 : offset;
}

// SQLite writes an overflow as Inf or as 9.0e+999, also into JSON.
bool HasInfinity(sqlite3_value* value, std::string_view text) {
  if (!absl::StrContains(AsAbsl(text), "Inf") && !absl::StrContains(AsAbsl(text), "e+999"))
    return false;
  if (sqlite3_value_type(value) == SQLITE_FLOAT) return true;
  return sqlite3_value_subtype(value) == kJsonSubtype && !IsJson(text);
}

}  // namespace

void FieldNotes::Add(std::string note, std::vector<std::string>* list) {
  if (list->size() < kMost && std::ranges::count(*list, note) == 0)
    list->push_back(std::move(note));
}

Query::Query(Kind kind, std::string_view sql)
    : sql_(sql), table_(std::make_unique<MessageTable>(kMaxPayloadBytes)) {
  status_.Update(Prepare(kind, sql));
}

Query::~Query() {
  sqlite3_finalize(statement_);
  sqlite3_close(database_);
}

absl::Status Query::Open() {
  // The first use of a virtual table declares it, which the authorizer would refuse.
  constexpr const char* kSetUp =
      "PRAGMA temp_store = MEMORY; SELECT 1 FROM messages, json_each('[]')";
  const char* kept_modules[] = {"json_each", nullptr};
  database_ = Budget::OpenDatabase();
  if (database_ == nullptr || sqlite3_drop_modules(database_, kept_modules) != SQLITE_OK ||
      !table_->AddTo(database_) || !AddPortableFunctions(database_) ||
      sqlite3_exec(database_, kSetUp, nullptr, nullptr, nullptr) != SQLITE_OK)
    return absl::InternalError(absl::StrCat("SQLite does not start: ", sqlite3_errmsg(database_)));
  sqlite3_db_config(database_, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);  // else "topik" is a text
  sqlite3_limit(database_, SQLITE_LIMIT_LENGTH,
                static_cast<int>(kValueBytesPerPayloadByte * kMaxPayloadBytes));
  sqlite3_limit(database_, SQLITE_LIMIT_EXPR_DEPTH, kMaxSqlDepth);
  sqlite3_set_authorizer(database_, Authorize, nullptr);
  return absl::OkStatus();
}

absl::Status Query::Prepare(Kind kind, std::string_view sql) {
  RETURN_IF_ERROR(CheckSqlText(sql));
  RETURN_IF_ERROR(Open());
  const bool forgets_json =
      absl::StartsWith(sqlite3_libversion(), "3.45.") || HasAny(Tokenize(sql), {"group", "over"});
  if ((forgets_json && Compile(kind, PortableSql(sql, /*marks_elements=*/true)).ok()) ||
      Compile(kind, PortableSql(sql, /*marks_elements=*/false)).ok())
    return absl::OkStatus();
  portable_ = false;
  return Compile(kind, sql);  // its error has the position in the author's text
}

const FieldNotes& Query::notes() const {
  return table_->notes();
}

absl::Status Query::Mistake() const {
  if (!status_.ok()) return absl::OkStatus();
  RETURN_IF_ERROR(FindSqlMistake(sql_));
  if (portable_) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the broker cannot follow this SQL; nest it less, and put compound operands in parentheses");
}

std::vector<std::string> Query::Warnings() const {
  std::vector<std::string> warnings = SqlWarnings(sql_);
  // It often explains an error of SQLite, too.
  const absl::Status mistake = status_.ok() ? Mistake() : FindSqlMistake(sql_);
  if (!mistake.ok()) warnings.emplace_back(mistake.message());
  return warnings;
}

absl::Status Query::Compile(Kind kind, std::string_view sql) {
  sqlite3_finalize(std::exchange(statement_, nullptr));
  columns_.clear();
  const bool condition = kind == Kind::kCondition;
  const std::string text =
      condition ? absl::StrCat(AsAbsl(kConditionPrefix), AsAbsl(sql), "\n)") : std::string(sql);
  const Budget budget(kMaxSteps);
  const int code = sqlite3_prepare_v2(database_, text.c_str(), -1, &statement_, nullptr);
  RETURN_IF_ERROR(budget.status());
  if (code != SQLITE_OK) return PrepareError(sql, condition ? kConditionPrefix.size() : 0);
  // The authorizer is not asked about VACUUM, which has no columns.
  if (sqlite3_column_count(statement_) == 0) return ErrorAt(sql, 0, kOnlySelect);
  return condition ? absl::OkStatus() : NameColumns(sql);
}

absl::Status Query::PrepareError(std::string_view sql, size_t prefix_bytes) const {
  if (sqlite3_errcode(database_) == SQLITE_AUTH) return ErrorAt(sql, 0, kOnlySelect);
  std::string cause = sqlite3_errmsg(database_);
  const int known = sqlite3_error_offset(database_);
  // An error without an offset mostly ends with the name that it is about.
  const size_t offset =
      known >= 0 ? known - prefix_bytes : OffsetOrStart(sql, cause.substr(cause.rfind(' ') + 1));
  if (cause == "incomplete input" || offset > sql.size())
    return ErrorAt(sql, sql.size(), "the SQL is incomplete");
  if (cause.starts_with("no such table"))
    cause += "; write FROM messages, and the topics in `from`";
  if (cause.starts_with("no such column"))
    cause += "; read a field with as_number('name') or as_text('name'), and columns FROM messages";
  if (absl::StrContains(cause, "function: ") &&
      (cause.ends_with("time") || cause.ends_with("date")))
    cause += "; use time_ms, format_time() and parse_time()";
  return ErrorAt(sql, offset, cause);
}

absl::Status Query::NameColumns(std::string_view sql) {
  for (int i = 0; i < sqlite3_column_count(statement_); ++i) {
    const std::string written(absl::NullSafeStringView(sqlite3_column_name(statement_, i)));
    const std::string name = absl::AsciiStrToLower(written);
    if (!absl::c_linear_search(kResultColumns, name) || absl::c_linear_search(columns_, name))
      return ErrorAt(
          sql, OffsetOrStart(sql, " " + written) + 1,
          "the result has the column '" + written +
              "'; allowed, once each: AS topic, payload, content_type, retain, qos, due, due_id");
    columns_.push_back(name);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<Row>> Query::Run(const Input& input) {
  RETURN_IF_ERROR(status_);
  std::vector<Row> rows;
  const Budget budget(kMaxSteps);
  table_->SetInput(&input);
  const absl::Status read = ReadRows(&rows);
  sqlite3_reset(statement_);
  table_->SetInput(nullptr);
  // Resetting this counter keeps the budget of the next message independent of this one.
  const size_t instructions = sqlite3_stmt_status(statement_, SQLITE_STMTSTATUS_VM_STEP, 1);
  steps_ = std::max(budget.steps(), instructions) + table_->failed_steps();
  RETURN_IF_ERROR(budget.status());
  RETURN_IF_ERROR(read);
  return rows;
}

absl::Status Query::ReadRows(std::vector<Row>* rows) {
  for (int code = sqlite3_step(statement_); code != SQLITE_DONE; code = sqlite3_step(statement_)) {
    if (code == SQLITE_TOOBIG) return absl::OutOfRangeError(sqlite3_errmsg(database_));
    if (code != SQLITE_ROW) return absl::InvalidArgumentError(sqlite3_errmsg(database_));
    if (rows->size() == kMaxRows)
      return absl::ResourceExhaustedError(
          absl::StrCat("the result has more than ", kMaxRows, " rows"));
    Row& row = rows->emplace_back();
    for (int i = 0; i < std::ssize(columns_); ++i)
      RETURN_IF_ERROR(ReadValue(i, &row));
  }
  return absl::OkStatus();
}

absl::Status Query::ReadValue(int column, Row* row) {
  const std::string& name = columns_[column];
  const int type = sqlite3_column_type(statement_, column);
  if (type == SQLITE_NULL && name != "content_type")
    return absl::InvalidArgumentError(
        "the result's " + name + " is NULL" +
        (notes().mistyped.empty() ? "" : ": " + notes().mistyped.front()));
  const auto* const bytes = static_cast<const char*>(sqlite3_column_blob(statement_, column));
  const std::string_view value =
      bytes == nullptr ? "" : std::string_view(bytes, sqlite3_column_bytes(statement_, column));
  if (!Budget::Charge(value.size() / Budget::kBytesPerStep))
    return absl::ResourceExhaustedError("the result is too large");
  if (HasInfinity(sqlite3_column_value(statement_, column), value))
    return absl::InvalidArgumentError("the result's " + name + " has an infinite number");
  if (name == "topic") {
    row->topic = value;
  } else if (name == "content_type") {
    row->content_type = value;
  } else if (name == "due" || name == "due_id") {
    (name == "due" ? row->due : row->due_id) = value;
  } else if (name == "payload") {
    // `SELECT payload` keeps the device's bytes, also if they are no JSON.
    if (type == SQLITE_BLOB || !table_->IsPayloadColumn(value)) row->payload = value;
  } else if (value != "0" && value != "1") {
    return absl::InvalidArgumentError("the result's " + name + " is neither 0 nor 1");
  } else if (name == "retain") {
    row->retain = value == "1";
  } else {
    row->qos = value == "1" ? Qos::kAtLeastOnce : Qos::kAtMostOnce;
  }
  return absl::OkStatus();
}

}  // namespace skein::rules

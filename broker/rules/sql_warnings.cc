#include "broker/rules/sql_warnings.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/rules/namesakes.h"
#include "broker/rules/operand_types.h"
#include "broker/rules/portable_functions.h"
#include "broker/rules/sql_text.h"
#include "broker/rules/sql_tokens.h"
#include "broker/rules/version_doubts.h"

namespace skein::rules {
namespace {

using SqlDoubt = const char*;  // null: there is none

SqlDoubt DoubtOfComparison(Tokens one, Tokens other, const OperandTypes& types) {
  if (IsAmong(ColumnOf(one), {"null"}))
    return "a comparison with NULL is never true; write IS NULL or IS NOT NULL";
  const std::string_view column = types.MessageColumnOf(one);
  const SqlType type = types.Of(one);
  const SqlType other_type = types.Of(other);
  if (type == SqlType::kField && other_type == SqlType::kField)
    return "this compares two fields with the types that the device has sent, and \"9\" is greater "
           "than 10; read them with as_number() or as_text()";
  if (type == SqlType::kText && other_type == SqlType::kNumber)
    return "this compares a text with a number, and any text is greater than any number; use "
           "as_number(), CAST(... AS REAL) or quotes to give both sides one type";
  const std::optional<std::string> literal = LiteralOf(other);
  if (IsAmong(column, {"payload_bytes"}) && other_type != SqlType::kUnknown)
    return "bytes equal no text or number; compare hex(payload_bytes)";
  if (!literal) return nullptr;
  if ((IsAmong(column, {"payload"}) || OperationOf(one) == "->") && !IsJson(*literal))
    return "`payload` and -> give JSON, where a text has quotes; compare as_text()";
  if (IsAmong(column, {"topic"}) && literal->find_first_of("+#") != std::string::npos)
    return "a comparison knows no wildcards; use `from` or level()";
  return nullptr;
}

SqlDoubt DoubtOfCall(std::string_view name, const std::vector<Tokens>& arguments) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const JsonRole role = RoleOfArgument(name, i);
    if (role == JsonRole::kValue && IsAmong(ColumnOf(arguments[i]), {"true", "false"}))
      return "true and false become 1 and 0 in JSON; write json('true') or json('false')";
    if (role == JsonRole::kPath && !IsPortablePath(LiteralOf(arguments[i]).value_or("$")))
      return kJsonPathHelp;
  }
  if (arguments.size() != 1) return nullptr;
  if (IsAmong(name, {"number", "text", "as_number", "as_text"}) &&
      (IsAmong(ColumnOf(arguments[0]), {"value", "atom", "payload"}) ||
       IsAmong(OperationOf(arguments[0]), {"->", "->>", "json_extract"})))
    return "a single argument is a path in the payload, not a value; write as_number('name'), or "
           "as_number(value, '$') for an element of json_each()";
  if (IsAmong(name, {"level"}) && (ColumnOf(arguments[0]) == "0" || arguments[0][0] == "-"))
    return "the first level is level(1)";
  return nullptr;
}

SqlDoubt DoubtOfKey(const std::optional<std::string>& key) {
  if (!key) return nullptr;
  if (!IsPortablePath(PathOfKey(*key))) return kJsonPathHelp;
  if (key->size() == 1 && IsNumberToken(*key))
    return "a digit in quotes names a key; write 0 for an element of a list, or '$.0' for the key";
  if (key->find_first_of("$[\"") == 0 || key->find_first_of(".[") == std::string::npos)
    return nullptr;
  return R"(this names one key, not a path; write '$.a.b' for a path, or '$."a.b"' for the key)";
}

SqlDoubt DoubtOfToken(Tokens tokens, size_t at, const OperandTypes& types) {
  const std::string_view token = tokens[at];
  const Tokens rest = tokens.subspan(at + 1);
  if (const std::optional<SqlComparison> both = ComparisonAt(tokens, at)) {
    if (IsAmong(token, {"<", "<=", ">", ">="}) &&
        IsAmong(TokenAt(rest, both->right.size()), {"<", "<=", ">", ">="}))
      return "a < b < c compares 0 or 1 with c; write BETWEEN or AND";
    const SqlDoubt doubt = DoubtOfComparison(both->left, both->right, types);
    return doubt != nullptr ? doubt : DoubtOfComparison(both->right, both->left, types);
  }
  if (token == "->" || token == "->>") {
    if (IsNegated(tokens, LastOperand(tokens.first(at))))
      return "the sign belongs to the JSON, not to its field; write -as_number('name')";
    return DoubtOfKey(LiteralOf(FirstTerm(rest)));
  }
  if (IsAmong(token, {"payload_base64"}) && !HasAny(tokens, {"coalesce", "ifnull", "is"}))
    return "payload_base64 is NULL for bytes that happen to be UTF-8; write base64(payload_bytes)";
  return DoubtOfCall(token, ArgumentsOf(rest));
}

// A comment that begins with a clause has disabled it on purpose.
bool HidesClause(std::string_view comment, std::string_view sql) {
  if (!comment.starts_with("--")) return false;
  std::string text(absl::StripAsciiWhitespace(AsAbsl(comment.substr(2))));
  if (IsAmong(text.substr(0, text.find(' ')), {"where", "and", "or"})) return false;
  if (sql.find('\n') >= sql.size() - 1) absl::AsciiStrToUpper(&text);
  return std::ranges::any_of(
      SqlWords{" FROM MESSAGES", " WHERE ", " AND ", " OR ", " UNION "},
      [&](const char* word) { return text.find(word) != std::string::npos; });
}

}  // namespace

std::vector<std::string> SqlWarnings(std::string_view sql) {
  std::vector<std::string> warnings;
  if (sql.size() > kMaxStatementBytes) return warnings;
  std::set<SqlDoubt> named;
  const auto warn = [&](std::string_view token, SqlDoubt doubt) {
    if (doubt != nullptr && named.insert(doubt).second)
      warnings.emplace_back(ErrorAt(sql, token.data() - sql.data(), doubt).message());
  };
  std::vector<std::string_view> comments;
  const std::vector<std::string_view> tokens = Tokenize(sql, &comments);
  if (FindTooDeep(tokens).has_value()) return warnings;
  const OperandTypes types(tokens);
  for (size_t i = 0; i < tokens.size(); ++i) {
    const SqlDoubt doubt = DoubtOfNamesake(tokens, i, types);
    warn(tokens[i], doubt != nullptr ? doubt : DoubtOfToken(tokens, i, types));
  }
  for (const VersionDoubt& doubt : VersionDoubts(tokens, types))
    warn(doubt.token, doubt.text);
  for (const std::string_view comment : comments) {
    if (HidesClause(comment, sql))
      warn(comment,
           "this comment hides the rest of its line, and YAML's > joins lines; use | or /* */");
  }
  return warnings;
}

}  // namespace skein::rules

#include "broker/rules/sql_mistakes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "broker/rules/field_functions.h"
#include "broker/rules/operand_types.h"
#include "broker/rules/portable_functions.h"
#include "broker/rules/sql_text.h"
#include "broker/rules/sql_tokens.h"
#include "broker/rules/time_formats.h"
#include "broker/rules/version_doubts.h"

namespace skein::rules {
namespace {

using SqlMistake = const char*;  // null: there is none

bool IsTextWithoutNumber(Tokens operand) {
  return !IsNumericText(LiteralOf(operand).value_or("0"));
}

bool IsPayloadBytes(Tokens operand, const OperandTypes& types) {
  if (IsAmong(OperationOf(operand), {"substr", "substring"}))
    operand = FirstOperand(operand.subspan(2));
  return IsAmong(types.MessageColumnOf(operand), {"payload_bytes"});
}

SqlMistake MistakeOfPair(Tokens one, Tokens other, bool ordered, const OperandTypes& types) {
  if (IsAmong(ColumnOf(one), {"null"}))
    return "a comparison with NULL is never true; write IS NULL or IS NOT NULL";
  const std::string_view column = types.MessageColumnOf(one);
  const bool with_number = types.Of(other) == SqlType::kNumber;
  if (IsPayloadBytes(one, types) && (with_number || LiteralOf(other)))
    return "bytes equal no text or number; compare as_text(), hex(payload_bytes) or uint_be()";
  if (with_number && IsAmong(column, {"time"})) return "`time` is a text; compare time_ms";
  if (with_number && ordered && IsTextWithoutNumber(one))
    return "this compares a number with a text that has none; read a time with parse_time()";
  if (IsAmong(column, {"topic"}) &&
      LiteralOf(other).value_or("").find_first_of("+#") != std::string::npos)
    return "a comparison knows no wildcards; use `from` or level()";
  return nullptr;
}

SqlMistake MistakeOfComparison(const SqlComparison& comparison, const OperandTypes& types) {
  const Tokens subject = comparison.operands[0];
  for (const Tokens value : std::span(comparison.operands).subspan(1)) {
    for (const auto& [one, other] : {std::pair(subject, value), std::pair(value, subject)}) {
      if (const SqlMistake mistake = MistakeOfPair(one, other, comparison.ordered, types))
        return mistake;
    }
  }
  return nullptr;
}

SqlMistake MistakeOfOperator(Tokens tokens, size_t at, const OperandTypes& types) {
  const std::string_view token = tokens[at];
  const Tokens rest = tokens.subspan(at + 1);
  if (IsOrdering(token) && IsOrdering(TokenAt(rest, FirstExpression(rest).size())))
    return "a < b < c compares 0 or 1 with c; write BETWEEN or AND";
  if (token == "=" && TokenAt(rest, 0) == "~" && TokenAt(rest, 1).starts_with('\''))
    return "=~ is = and a bitwise NOT here; match topics with `from` or level()";
  if (token == "+" && EndsOperand(TokenAt(tokens, at - 1))) {
    const Tokens left = LastExpression(tokens.first(at), SqlBinding::kSum);
    const Tokens right = FirstExpression(rest, SqlBinding::kProduct);
    if (IsTextWithoutNumber(left) || IsTextWithoutNumber(right) ||
        (types.Of(left) == SqlType::kText && types.Of(right) == SqlType::kText))
      return "+ adds numbers; join texts with ||, or read numbers with as_number() or CAST";
  }
  if (token != "->" && token != "->>") return nullptr;
  if (IsNegated(tokens, LastOperand(tokens.first(at))))
    return "the sign belongs to the JSON, not to its field; write -as_number('name')";
  const std::optional<std::string> key = LiteralOf(FirstTerm(rest));
  return key && !IsPortablePath(PathOfKey(*key)) ? kJsonPathHelp : nullptr;
}

SqlMistake MistakeOfTimeFormat(std::string_view name, const std::vector<Tokens>& arguments) {
  const bool parses = IsAmong(name, {"parse_time"});
  const std::optional<std::string> format =
      LiteralOf(arguments[IsAmong(name, {"strftime"}) ? 0 : 1]);
  if (!format) {
    return parses && LiteralOf(arguments[0])
               ? "parse_time(text, format) reads a time here; write format_time(ms, '%F %T') to "
                 "print one"
               : nullptr;
  }
  if (format->find('%') == std::string::npos)
    return "letters in a time's format stand for themselves; write '%Y-%m-%d %H:%M:%S'";
  if (parses) return FlawOfTimeFormatToRead(*format);
  return IsTimeFormat(*format) ? nullptr : kWrongTimeFormat;
}

SqlMistake MistakeOfCall(std::string_view name, const std::vector<Tokens>& arguments,
                         const OperandTypes& types) {
  if (arguments.empty()) return nullptr;
  for (size_t i = 0; i < arguments.size(); ++i) {
    if (RoleOfArgument(name, i) == JsonRole::kPath &&
        !IsPortablePath(LiteralOf(arguments[i]).value_or("$")))
      return kJsonPathHelp;
  }
  const Tokens first = arguments[0];
  if (IsAmong(name, {"level"}) &&
      (ColumnOf(first) == "0" || (first[0] == "-" && first.size() == 2)))
    return "the first level is level(1)";
  if (IsAmong(name, {"hex"}) && types.Of(first) == SqlType::kNumber)
    return "hex() encodes the digits of a number as a text; pass bytes, such as "
           "substr(payload_bytes, 1, 2)";
  if (IsAmong(name, {"cast"}) && IsAmong(first.back(), {"bool", "boolean"}))
    return "SQL has no type BOOLEAN; as_number() reads true and false as 1 and 0";
  if (arguments.size() > 1) {
    if (IsAmong(name, {"substr", "substring"}) && ColumnOf(arguments[1]) == "0" &&
        arguments.size() == 3 && IsNumberToken(ColumnOf(arguments[2])))
      return "the first character is number 1; write substr(text, 1 + 0, 4) for the first four";
    const bool has_format = IsAmong(name, {"format_time", "parse_time", "strftime"});
    return has_format ? MistakeOfTimeFormat(name, arguments) : nullptr;
  }
  if (IsAmong(name, {"number", "text", "as_number", "as_text"}) &&
      (IsAmong(ColumnOf(first), {"value", "atom", "payload"}) ||
       IsAmong(OperationOf(first), {"->", "->>", "json_extract"})))
    return "a single argument is a path in the payload, not a value; write as_number('name'), "
           "as_number(value, '$') for an element of json_each(), or as_number(payload, path)";
  return nullptr;
}

// Returns true if the statement provides for a payload that is UTF-8.
bool ExpectsTextPayload(Tokens tokens) {
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (IsAmong(tokens[i], {"payload"}) && !IsAmong(TokenAt(tokens, i - 1), {"as"}) &&
        !TokenAt(tokens, i + 1).starts_with("->"))
      return true;
  }
  return HasAny(tokens, {"coalesce", "ifnull", "is", "isnull", "notnull", "typeof"});
}

SqlMistake MistakeOfToken(Tokens tokens, size_t at, const OperandTypes& types) {
  const std::optional<SqlComparison> comparison = ComparisonAt(tokens, at);
  for (const SqlMistake mistake :
       {MistakeOfOperator(tokens, at, types),
        comparison ? MistakeOfComparison(*comparison, types) : nullptr,
        MistakeOfCall(tokens[at], ArgumentsOf(tokens.subspan(at + 1)), types),
        VersionMistake(tokens, at)}) {
    if (mistake != nullptr) return mistake;
  }
  if (IsAmong(tokens[at], {"payload_base64"}) && !ExpectsTextPayload(tokens))
    return "payload_base64 is NULL for bytes that happen to be UTF-8; write base64(payload)";
  return nullptr;
}

}  // namespace

absl::Status FindSqlMistake(std::string_view sql) {
  if (sql.size() > kMaxStatementBytes) return absl::OkStatus();
  std::vector<std::string_view> comments;
  const std::vector<std::string_view> tokens = Tokenize(sql, &comments);
  if (FindTooDeep(tokens).has_value()) return absl::OkStatus();
  const OperandTypes types(tokens);
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (const SqlMistake mistake = MistakeOfToken(tokens, i, types))
      return ErrorAt(sql, tokens[i].data() - sql.data(), mistake);
  }
  for (const std::string_view comment : comments) {
    if (IsOneLine(sql) && HidesClause(comment))
      return ErrorAt(sql, comment.data() - sql.data(), kHiddenClauseHelp);
  }
  return absl::OkStatus();
}

}  // namespace skein::rules

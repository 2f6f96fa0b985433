#include "broker/rules/sql_warnings.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "broker/base/absl_view.h"
#include "broker/rules/operand_types.h"
#include "broker/rules/sql_text.h"
#include "broker/rules/sql_tokens.h"
#include "broker/rules/version_doubts.h"

namespace skein::rules {
namespace {

using SqlDoubt = const char*;  // null: there is none

// True if rounding down and rounding toward zero can differ for the expression. negated: a minus
// stands before or beside it.
bool MayBeNegativeFraction(Tokens expression, const OperandTypes& types, bool negated = false,
                           int depth = 0) {
  for (; IsAmong(TokenAt(expression, 0), {"-", "+"}); expression = expression.subspan(1))
    negated |= expression[0] == "-";
  if (expression.empty() || depth > OperandTypes::kDeepest) return false;
  const auto may_be = [&](Tokens part) {
    return MayBeNegativeFraction(part, types, negated, depth + 1);
  };
  if (const Tokens head = FirstOperand(expression); head.size() < expression.size()) {
    negated |= expression[head.size()] == "-";
    return may_be(head) || may_be(expression.subspan(head.size() + 1));
  }
  const std::string_view operation = OperationOf(expression);
  if (IsAmong(operation, {"round"})) return ArgumentsOf(expression.subspan(1)).size() > 1;
  if (IsAmong(operation, {"abs", "sqrt"})) return negated;
  return IsSqlFraction(expression) || IsAmong(operation, {"number", "as_number", "mod"}) ||
         types.Of(expression) == SqlType::kField ||
         std::ranges::any_of(ChoicesOf(expression), may_be);
}

// `list[0]` is no form of EMQX, and neither is a path that begins with $.
bool HasIndexFromOne(Tokens path) {
  const std::string text = LiteralOf(path).value_or("$");
  const size_t index = text.find('[');
  return !text.starts_with('$') && index != std::string::npos &&
         text.find("[0]") == std::string::npos &&
         text.find_first_of("123456789", index) == index + 1;
}

// EMQX has no payload_bytes, so only positions in a text are in doubt.
bool HasBarePosition(const std::vector<Tokens>& arguments) {
  const std::string_view position = ColumnOf(arguments[1]);
  return position == "0" ||
         (IsNumberToken(position) && !HasAny(arguments[0], {"payload_bytes", "unhex", "unbase64"}));
}

SqlDoubt DoubtOfKey(const std::optional<std::string>& key) {
  if (!key) return nullptr;
  if (key->size() == 1 && IsNumberToken(*key))
    return "a digit in quotes names a key; write 0 for an element of a list, or '$.0' for the key";
  if (key->find_first_of("$[\"") == 0 || key->find_first_of(".[") == std::string::npos)
    return nullptr;
  return R"(this names one key, not a path; write '$.a.b' for a path, or '$."a.b"' for the key)";
}

SqlDoubt DoubtOfToken(Tokens tokens, size_t at, const OperandTypes& types) {
  const std::string_view name = tokens[at];
  const Tokens rest = tokens.subspan(at + 1);
  if (name == "->" || name == "->>") return DoubtOfKey(LiteralOf(FirstTerm(rest)));
  const std::vector<Tokens> arguments = ArgumentsOf(rest);
  if (arguments.empty()) return nullptr;
  const Tokens first = arguments[0];
  if (IsAmong(name, {"cast"}) && first.size() > 2 && IsAmong(first.back(), {"int", "integer"}) &&
      MayBeNegativeFraction(first.first(first.size() - 2), types))
    return "a CAST makes -1 of -1.5, and -2 in AWS IoT; put floor(x), or trunc(x) if that is "
           "meant, inside the CAST";
  if (IsAmong(name, {"number", "text", "as_number", "as_text"}) &&
      HasIndexFromOne(arguments.back()))
    return "an index counts from 0, and from 1 in EMQX; write '$.list[0]' for the first element";
  if (arguments.size() < 2) return nullptr;
  if (IsAmong(name, {"substring"}) || (IsAmong(name, {"substr"}) && HasBarePosition(arguments)))
    return "the first character is number 1, and 0 in EMQX; the third argument is a length. Write "
           "substr(text, 1 + 5) to skip five, or substr(text, 1 + 0, 4) for the first four";
  return nullptr;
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
  for (size_t i = 0; i < tokens.size(); ++i)
    warn(tokens[i], DoubtOfToken(tokens, i, types));
  for (const VersionDoubt& doubt : VersionDoubts(tokens, types))
    warn(doubt.token, doubt.text);
  for (const std::string_view comment : comments) {
    // FindSqlMistake() has the certain case. The others may be prose, or disabled on purpose.
    const bool doubtful = IsOneLine(sql) ? !HidesClause(comment) &&
                                               HidesClause(absl::AsciiStrToUpper(AsAbsl(comment)))
                                         : HidesClause(comment);
    if (doubtful) warn(comment, kHiddenClauseHelp);
  }
  return warnings;
}

}  // namespace skein::rules

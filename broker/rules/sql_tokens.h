// The tokens of a statement, and the calls and comparisons among them.
//
// Purpose: SQLite shows no syntax tree. These functions take any text, and leave syntax errors to
// SQLite. All results are views into their arguments. Thread: pure.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace skein::rules {

using Tokens = std::span<const std::string_view>;
using SqlWords = std::initializer_list<const char*>;

// Leaves out blanks and comments.
std::vector<std::string_view> Tokenize(std::string_view sql,
                                       std::vector<std::string_view>* comments = nullptr);
// Both ignore the case and the quotes of names.
bool IsAmong(std::string_view token, SqlWords words);
bool HasAny(Tokens tokens, SqlWords words);
// Returns an empty token outside the range.
inline std::string_view TokenAt(Tokens tokens, size_t at) {
  return at < tokens.size() ? tokens[at] : "";
}
int DepthChange(std::string_view token);
bool IsArithmetic(std::string_view token);
bool IsOrdering(std::string_view token);
bool IsEquality(std::string_view token);
// Returns true if a - or * behind the token has two operands.
bool EndsOperand(std::string_view token);
// Returns true if no expression goes on with the token.
bool EndsExpression(std::string_view token);
bool IsNumberToken(std::string_view token);
// Returns the text if the tokens are one 'literal'.
std::optional<std::string> LiteralOf(Tokens tokens);
// The name of `name` or `table.name`; otherwise empty.
std::string_view ColumnOf(Tokens operand);

// `call` begins behind the name of a function. Returns the arguments that are not empty.
std::vector<Tokens> ArgumentsOf(Tokens call);
enum class JsonRole : char { kNone, kDocument, kPath, kValue };
JsonRole RoleOfArgument(std::string_view function, size_t index);

// A term is a literal, a column, a call with its FILTER and OVER, a CASE or a parenthesis. An
// operand is a chain of terms with ||, ->, ->> and COLLATE between them.
Tokens FirstTerm(Tokens tokens);
Tokens FirstOperand(Tokens tokens);
Tokens LastOperand(Tokens tokens);
// An expression is a chain of signed operands, with operators that bind at least so tightly.
enum class SqlBinding : char { kNone, kBits, kSum, kProduct };
Tokens FirstExpression(Tokens tokens, SqlBinding loosest = SqlBinding::kBits);
Tokens LastExpression(Tokens tokens, SqlBinding loosest = SqlBinding::kBits);
// Returns true if a sign stands in front of the operand, which is a part of `tokens`. It belongs to
// the first term alone.
bool IsNegated(Tokens tokens, Tokens operand);
// The last operator of the chain, or else the name of the function; otherwise empty.
std::string_view OperationOf(Tokens operand);

// Of parentheses and CASEs, and of the operators and signs within one operand. It is also SQLite's
// limit for the depth of an expression.
inline constexpr int kMaxSqlDepth = 200;
// Returns the first token beyond that depth. The other functions take time for each level, so
// nothing may analyse such a statement.
std::optional<std::string_view> FindTooDeep(Tokens tokens);

struct SqlComparison {
  std::vector<Tokens> operands;  // none is empty; the first is compared with each other one
  bool ordered = false;          // it asks which is greater, and not whether they are equal
};
// Of an operator, BETWEEN, IN, IS, CASE, min(), max() or nullif() at that token. Returns nothing if
// an operand is itself a comparison without parentheses.
std::optional<SqlComparison> ComparisonAt(Tokens tokens, size_t at);

}  // namespace skein::rules

#include "broker/rules/sql_tokens.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"

namespace skein::rules {
namespace {

bool IsWordByte(unsigned char c) {
  return absl::ascii_isalnum(c) || c == '_';
}

// The decimal point, or the sign of an exponent.
bool ContinuesNumber(std::string_view number, size_t at) {
  if (number[at] != '-' && number[at] != '+') return number[at] == '.';
  return absl::ascii_tolower(number[at - 1]) == 'e' &&
         !absl::StartsWithIgnoreCase(AsAbsl(number), "0x");
}

// A token is a comment, a quoted text, a word, a number, an operator, or one other byte.
size_t TokenSize(std::string_view rest) {
  const auto through = [rest](std::string_view closing, size_t from) {
    const size_t at = rest.find(closing, from);
    return at == std::string_view::npos ? rest.size() : at + closing.size();
  };
  if (rest.starts_with("--")) return through("\n", 2);
  if (rest.starts_with("/*")) return through("*/", 2);
  if (rest.starts_with("x'") || rest.starts_with("X'")) return through("'", 2);
  for (const std::string_view each :
       {"->>", "->", "||", "<=", ">=", "<>", "!=", "==", "<<", ">>"}) {
    if (rest.starts_with(each)) return each.size();
  }
  size_t size = 0;
  if (rest[0] == '\'' || rest[0] == '"' || rest[0] == '`') {
    while (size < rest.size() && rest[size] == rest[0])  // a doubled quote continues the text
      size = through(rest.substr(0, 1), size + 1);
    return size;
  }
  const bool number = IsNumberToken(rest);
  while (size < rest.size() && (IsWordByte(rest[size]) || (number && ContinuesNumber(rest, size))))
    ++size;
  return std::max<size_t>(size, 1);
}

int NestingChange(std::string_view token) {
  if (absl::EqualsIgnoreCase(AsAbsl(token), "case")) return 1;
  return absl::EqualsIgnoreCase(AsAbsl(token), "end") ? -1 : DepthChange(token);
}

// Of a token in front of a parenthesis.
bool NamesFunction(std::string_view token) {
  return !token.empty() && (IsWordByte(token[0]) || token[0] == '"' || token[0] == '`') &&
         !IsAmong(token,
                  {"select", "distinct", "all",  "from", "on",   "where", "by",      "having",
                   "limit",  "offset",   "and",  "or",   "not",  "is",    "between", "case",
                   "when",   "then",     "else", "in",   "like", "glob",  "collate"});
}

bool JoinsTerms(std::string_view token) {
  return IsAmong(token, {"||", "->", "->>", "collate"});
}

// Returns true if that token is the FILTER or OVER of a call.
bool ExtendsCall(Tokens tokens, size_t at) {
  if (TokenAt(tokens, at - 1) != ")") return false;
  if (TokenAt(tokens, at + 1) == "(") return IsAmong(tokens[at], {"filter", "over"});
  return IsAmong(TokenAt(tokens, at), {"over"}) && NamesFunction(TokenAt(tokens, at + 1));
}

constexpr int kCallExtensions = 2;

// The index behind that token, or behind the parenthesis or CASE that it opens.
size_t EndOfGroup(Tokens tokens, size_t at) {
  for (int depth = 0; at < tokens.size();) {
    depth += NestingChange(tokens[at++]);
    if (depth <= 0) break;
  }
  return at;
}

size_t StartOfLastGroup(Tokens tokens) {
  size_t at = tokens.size();
  for (int depth = 0; at > 0;) {
    depth += NestingChange(tokens[--at]);
    if (depth >= 0) break;
  }
  return at;
}

size_t StartOfLastTerm(Tokens tokens) {
  size_t at = StartOfLastGroup(tokens);
  for (int i = 0; i < kCallExtensions && at > 0 && ExtendsCall(tokens, at - 1); ++i)
    at = StartOfLastGroup(tokens.first(at - 1));
  if (TokenAt(tokens, at) == "(" && NamesFunction(TokenAt(tokens, at - 1))) return at - 1;
  if (at >= 2 && tokens[at - 1] == "-" && JoinsTerms(tokens[at - 2])) return at - 1;
  return at >= 2 && tokens[at - 1] == "." ? at - 2 : at;
}

SqlBinding BindingOf(std::string_view token) {
  if (token == "*" || token == "/" || token == "%") return SqlBinding::kProduct;
  if (token == "+" || token == "-") return SqlBinding::kSum;
  return IsAmong(token, {"&", "|", "<<", ">>"}) ? SqlBinding::kBits : SqlBinding::kNone;
}

// Returns true if the expression behind that token belongs to a comparison that the token begins.
bool OpensComparand(Tokens tokens, size_t at) {
  const std::string_view token = TokenAt(tokens, at);
  if (IsAmong(token, {"not"})) return IsAmong(TokenAt(tokens, at - 1), {"is"});
  if (IsAmong(token, {"and"}))
    return IsAmong(TokenAt(tokens, at - LastExpression(tokens.first(at)).size() - 1), {"between"});
  return IsOrdering(token) || IsEquality(token) ||
         IsAmong(token, {"is", "in", "like", "glob", "escape", "between", "from"});
}

// list: from the parenthesis behind IN.
std::vector<Tokens> ValuesOfList(Tokens list) {
  if (!IsAmong(TokenAt(list, 1), {"select", "with", "values"})) return ArgumentsOf(list);
  if (HasAny(FirstTerm(list), {"with", "values", "union", "intersect", "except"})) return {};
  const size_t begin = IsAmong(TokenAt(list, 2), {"distinct", "all"}) ? 3 : 2;
  const Tokens column = FirstExpression(list.subspan(begin));
  const bool single = !column.empty() && column.back() != "*" &&
                      IsAmong(TokenAt(list, begin + column.size()), {"from", "as", ")"});
  return single ? std::vector{column} : std::vector<Tokens>();
}

// What stands behind that operator of a comparison.
std::vector<Tokens> ValuesBehind(Tokens tokens, size_t at) {
  Tokens rest = tokens.subspan(at + 1);
  if (IsAmong(tokens[at], {"in"})) return ValuesOfList(rest);
  if (IsAmong(tokens[at], {"is"})) {
    if (IsAmong(TokenAt(rest, 0), {"not"})) rest = rest.subspan(1);
    if (IsAmong(TokenAt(rest, 0), {"null", "true", "false", "distinct"})) return {};
  }
  const Tokens value = FirstExpression(rest);
  const std::string_view next = TokenAt(rest, value.size());
  if (IsAmong(TokenAt(rest, 0), {"not"}) || (IsOrdering(next) && !IsOrdering(tokens[at])))
    return {};
  if (!IsAmong(tokens[at], {"between"})) return {value};
  if (!IsAmong(next, {"and"})) return {};  // the frame of a window
  return {value, FirstExpression(rest.subspan(value.size() + 1))};
}

std::vector<Tokens> OperandsOfOperator(Tokens tokens, size_t at) {
  const size_t end = IsAmong(TokenAt(tokens, at - 1), {"not"}) ? at - 1 : at;
  const Tokens subject = LastExpression(tokens.first(end));
  const size_t before = end - subject.size() - 1;
  if (IsOrdering(tokens[at]) ? IsOrdering(TokenAt(tokens, before)) : OpensComparand(tokens, before))
    return {};
  std::vector<Tokens> operands = ValuesBehind(tokens, at);
  if (!operands.empty()) operands.insert(operands.begin(), subject);
  return operands;
}

// term: CASE subject WHEN value THEN ... END.
std::vector<Tokens> OperandsOfCase(Tokens term) {
  std::vector<Tokens> operands;
  size_t begin = 1;
  for (size_t i = 1; i < term.size(); i = EndOfGroup(term, i)) {
    if (IsAmong(term[i], {operands.empty() ? "when" : "then"}))
      operands.push_back(term.subspan(begin, i - begin));
    if (IsAmong(term[i], {"when"})) begin = i + 1;
  }
  return operands;
}

}  // namespace

std::vector<std::string_view> Tokenize(std::string_view sql,
                                       std::vector<std::string_view>* comments) {
  std::vector<std::string_view> tokens;
  while (!sql.empty()) {
    const std::string_view token = sql.substr(0, TokenSize(sql));
    sql.remove_prefix(token.size());
    const bool comment = token.starts_with("--") || token.starts_with("/*");
    if (comment && comments != nullptr) comments->push_back(token);
    if (!comment && !absl::ascii_isspace(token[0])) tokens.push_back(token);
  }
  return tokens;
}

bool IsAmong(std::string_view token, SqlWords words) {
  if (token.starts_with('"') || token.starts_with('`')) token = token.substr(1, token.size() - 2);
  return std::ranges::any_of(
      words, [token](const char* word) { return absl::EqualsIgnoreCase(AsAbsl(token), word); });
}

bool HasAny(Tokens tokens, SqlWords words) {
  return std::ranges::any_of(tokens,
                             [words](std::string_view each) { return IsAmong(each, words); });
}

int DepthChange(std::string_view token) {
  if (token == "(") return 1;
  return token == ")" ? -1 : 0;
}

bool IsArithmetic(std::string_view token) {
  return IsAmong(token, {"+", "-", "*", "/", "%", "&", "|", "~", "<<", ">>"});
}

bool IsOrdering(std::string_view token) {
  return token == "<" || token == "<=" || token == ">" || token == ">=";
}

bool IsEquality(std::string_view token) {
  return token == "=" || token == "==" || token == "<>" || token == "!=";
}

bool EndsOperand(std::string_view token) {
  return token == ")" || token.ends_with('\'') || IsNumberToken(token) || NamesFunction(token);
}

bool EndsExpression(std::string_view token) {
  return IsAmong(token, {"", ")", ",", ";", "as", "from", "where", "group", "having", "order",
                         "limit", "union", "intersect", "except", "when", "then", "else", "end"});
}

bool IsNumberToken(std::string_view token) {
  if (token.starts_with('.')) token.remove_prefix(1);
  return !token.empty() && absl::ascii_isdigit(token[0]);
}

std::optional<std::string> LiteralOf(Tokens tokens) {
  if (tokens.size() != 1 || !tokens[0].starts_with('\'') ||
      std::ranges::count(tokens[0], '\'') % 2 != 0)
    return std::nullopt;
  return absl::StrReplaceAll(AsAbsl(tokens[0].substr(1, tokens[0].size() - 2)), {{"''", "'"}});
}

std::string_view ColumnOf(Tokens operand) {
  return operand.size() == 1 || (operand.size() == 3 && operand[1] == ".") ? operand.back() : "";
}

std::vector<Tokens> ArgumentsOf(Tokens call) {
  std::vector<Tokens> arguments;
  if (call.empty() || call[0] != "(") return arguments;
  int depth = 1;
  for (size_t begin = 1, i = 1; i < call.size() && depth > 0; ++i) {
    depth += DepthChange(call[i]);
    if (depth > 1 || (depth == 1 && call[i] != ",")) continue;
    if (i > begin) arguments.push_back(call.subspan(begin, i - begin));
    begin = i + 1;
  }
  return arguments;
}

JsonRole RoleOfArgument(std::string_view function, size_t index) {
  const bool odd = index % 2 == 1;
  if (IsAmong(function, {"json_array", "json_group_array", "json_quote"})) return JsonRole::kValue;
  if (IsAmong(function, {"json_object", "json_group_object"}))
    return odd ? JsonRole::kValue : JsonRole::kNone;
  const bool edits = IsAmong(function, {"json_insert", "json_replace", "json_set"});
  if (!edits && !IsAmong(function, {"json", "json_array_length", "json_each", "json_extract",
                                    "json_remove", "json_type"}))
    return JsonRole::kNone;
  if (index == 0) return JsonRole::kDocument;
  return edits && !odd ? JsonRole::kValue : JsonRole::kPath;
}

Tokens FirstTerm(Tokens tokens) {
  size_t size = 0;
  while (IsAmong(TokenAt(tokens, size), {"-", "+", "~"}))
    ++size;
  if (TokenAt(tokens, size + 1) == ".") size += 2;
  if (TokenAt(tokens, size + 1) == "(" && NamesFunction(tokens[size])) ++size;
  size = EndOfGroup(tokens, size);
  for (int i = 0; i < kCallExtensions && ExtendsCall(tokens, size); ++i)
    size = EndOfGroup(tokens, size + 1);
  return tokens.first(size);
}

Tokens FirstOperand(Tokens tokens) {
  size_t size = FirstTerm(tokens).size();
  while (JoinsTerms(TokenAt(tokens, size)))
    size += 1 + FirstTerm(tokens.subspan(size + 1)).size();
  return tokens.first(size);
}

Tokens LastOperand(Tokens tokens) {
  size_t at = StartOfLastTerm(tokens);
  while (JoinsTerms(TokenAt(tokens, at - 1)))
    at = StartOfLastTerm(tokens.first(at - 1));
  return tokens.subspan(at);
}

// SQLite refuses a longer chain.
Tokens FirstExpression(Tokens tokens, SqlBinding loosest) {
  size_t size = FirstOperand(tokens).size();
  for (int i = 0; i < kMaxSqlDepth && BindingOf(TokenAt(tokens, size)) >= loosest; ++i)
    size += 1 + FirstOperand(tokens.subspan(size + 1)).size();
  return tokens.first(size);
}

Tokens LastExpression(Tokens tokens, SqlBinding loosest) {
  size_t at = tokens.size();
  for (int i = 0;; ++i, --at) {
    at -= LastOperand(tokens.first(at)).size();
    while (IsAmong(TokenAt(tokens, at - 1), {"-", "+", "~"}) &&
           !EndsOperand(TokenAt(tokens, at - 2)))
      --at;
    if (i == kMaxSqlDepth || BindingOf(TokenAt(tokens, at - 1)) < loosest)
      return tokens.subspan(at);
  }
}

bool IsNegated(Tokens tokens, Tokens operand) {
  const size_t at = operand.data() - tokens.data();
  return IsAmong(TokenAt(tokens, at - 1), {"-", "~"}) && !EndsOperand(TokenAt(tokens, at - 2));
}

std::string_view OperationOf(Tokens operand) {
  while (TokenAt(operand, 0) == "(" && operand.size() > 2 && StartOfLastTerm(operand) == 0)
    operand = operand.subspan(1, operand.size() - 2);
  if (LastOperand(operand).size() != operand.size()) return "";
  if (const size_t last = StartOfLastTerm(operand); last > 0) return operand[last - 1];
  return TokenAt(operand, 1) == "(" ? operand[0] : "";
}

std::optional<std::string_view> FindTooDeep(Tokens tokens) {
  int parentheses = 0;
  std::vector<int> operators = {0};  // of the current operand on each level
  for (size_t i = 0; i < tokens.size(); ++i) {
    const std::string_view token = tokens[i];
    parentheses += DepthChange(token);
    if (NestingChange(token) > 0) {
      operators.push_back(0);
    } else if (NestingChange(token) < 0) {
      if (operators.size() > 1) operators.pop_back();
    } else if (!JoinsTerms(token) && token != "." && EndsOperand(TokenAt(tokens, i - 1))) {
      operators.back() = 0;
    } else if (JoinsTerms(token) || IsAmong(token, {"-", "+", "~"})) {
      ++operators.back();
    }
    if (std::max({parentheses, operators.back(), static_cast<int>(operators.size()) - 1}) >
        kMaxSqlDepth)
      return token;
  }
  return std::nullopt;
}

std::optional<SqlComparison> ComparisonAt(Tokens tokens, size_t at) {
  const std::string_view token = tokens[at];
  SqlComparison found{{}, IsOrdering(token) || IsAmong(token, {"between", "min", "max"})};
  if (IsAmong(token, {"case"})) {
    found.operands = OperandsOfCase(FirstTerm(tokens.subspan(at)));
  } else if (IsAmong(token, {"min", "max", "nullif"})) {
    found.operands = ArgumentsOf(tokens.subspan(at + 1));
    if (!found.operands.empty() && IsAmong(found.operands[0][0], {"distinct", "all"}))
      found.operands[0] = found.operands[0].subspan(1);
  } else if (found.ordered || IsEquality(token) || IsAmong(token, {"in", "is"})) {
    found.operands = OperandsOfOperator(tokens, at);
  }
  if (found.operands.empty() || std::ranges::any_of(found.operands, std::ranges::empty))
    return std::nullopt;
  return found;
}

}  // namespace skein::rules

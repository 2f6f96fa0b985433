#include "broker/rules/operand_types.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "broker/base/absl_view.h"

namespace skein::rules {
namespace {

bool HasDerivedTable(Tokens tokens) {
  for (size_t i = 1; i < tokens.size(); ++i) {
    if (BeginsDerivedTable(tokens, i)) return true;
  }
  return false;
}

bool IsRowValue(Tokens operand) {
  const std::vector<Tokens> columns = ArgumentsOf(operand);
  return columns.size() > 1 && !HasAny(columns[0], {"from"});
}

// The name of the type, or else empty.
std::string_view CastOf(Tokens operand) {
  const bool cast = operand.size() > 2 && IsAmong(operand[0], {"cast"}) &&
                    FirstTerm(operand).size() == operand.size();
  return cast ? operand[operand.size() - 2] : "";
}

// A comparison gives 0 or 1.
bool IsNumericOperator(std::string_view token) {
  return IsArithmetic(token) || IsOrdering(token) || IsEquality(token) ||
         IsAmong(token, {"is", "in", "not", "like", "glob", "between", "and", "or"});
}

// The first operand, with the operator behind it if that decides about the type.
Tokens HeadOfExpression(Tokens tokens) {
  const size_t size = FirstOperand(tokens).size();
  return tokens.first(IsNumericOperator(TokenAt(tokens, size)) ? size + 1 : size);
}

SqlType TypeOfOperation(Tokens operand) {
  if (operand.size() > 1 && (IsArithmetic(operand.front()) || IsArithmetic(operand.back())))
    return SqlType::kNumber;
  if (IsNumericOperator(TokenAt(operand, FirstOperand(operand).size()))) return SqlType::kNumber;
  const std::string_view operation = OperationOf(operand);
  if (TakesNumbers(operation) || IsNumberToken(ColumnOf(operand)) ||
      IsAmong(ColumnOf(operand), {"true", "false"}) || IsNumericCast(CastOf(operand)) ||
      IsAmong(operation,
              {"number", "as_number", "count", "instr", "json_array_length", "length", "parse_time",
               "unixepoch", "int_be", "int_le", "uint_be", "uint_le", "float_be", "float_le"}))
    return SqlType::kNumber;
  if (operation == "->") return SqlType::kJson;
  const bool text =
      LiteralOf(operand) || IsAmong(CastOf(operand), {"text", "string"}) ||
      IsAmong(operation, {"||",          "text",     "as_text", "level",     "property",
                          "hex",         "base64",   "lower",   "upper",     "trim",
                          "ltrim",       "rtrim",    "replace", "substr",    "substring",
                          "format_time", "strftime", "typeof",  "json_type", "group_concat"});
  return text ? SqlType::kText : SqlType::kUnknown;
}

std::string NormalName(std::string_view name) {
  if (name.starts_with('"') || name.starts_with('`')) name = name.substr(1, name.size() - 2);
  return absl::AsciiStrToLower(AsAbsl(name));
}

}  // namespace

bool TakesNumbers(std::string_view function) {
  return IsAmong(function,
                 {"abs",   "acos",  "asin", "atan",  "atan2", "avg", "ceil",  "cos",   "degrees",
                  "exp",   "floor", "ln",   "log10", "log2",  "mod", "pow",   "power", "radians",
                  "round", "sign",  "sin",  "sqrt",  "sum",   "tan", "total", "trunc"});
}

bool IsNumericCast(std::string_view type) {
  return IsAmong(type, {"real", "float", "double", "int", "integer", "numeric"});
}

bool IsSqlFraction(Tokens expression, int depth) {
  while (IsAmong(TokenAt(expression, 0), {"-", "+"}))
    expression = expression.subspan(1);
  if (expression.empty() || depth > OperandTypes::kDeepest) return false;
  const auto is_fraction = [depth](Tokens each) { return IsSqlFraction(each, depth + 1); };
  const std::string_view first = expression[0];
  if (const Tokens head = FirstOperand(expression); head.size() < expression.size()) {
    return FirstExpression(expression, SqlBinding::kSum).size() == expression.size() &&
           (is_fraction(head) || is_fraction(expression.subspan(head.size() + 1)));
  }
  if (FirstTerm(expression).size() < expression.size()) return false;
  if (IsNumberToken(first))
    return first.find_first_of(".eE") != first.npos && first.find_first_of("xX") == first.npos;
  if (IsAmong(CastOf(expression), {"real", "float", "double"})) return true;
  if (IsAmong(first, {"abs", "sum"})) return is_fraction(expression.subspan(1));
  if (IsAmong(first, {"ceil", "floor", "mod", "round", "sign", "trunc"})) return false;
  if (IsAmong(first, {"float_be", "float_le", "pi"}) || TakesNumbers(first))
    return TokenAt(expression, 1) == "(";
  const std::vector<Tokens> choices = ChoicesOf(expression);
  return !choices.empty() && std::ranges::all_of(choices, is_fraction);
}

bool BeginsDerivedTable(Tokens tokens, size_t at) {
  if (tokens[at] != "(") return false;
  if (TokenAt(tokens, at - 1) != ",")
    return IsAmong(TokenAt(tokens, at - 1), {"as", "materialized", "from", "join"});
  if (!IsAmong(TokenAt(tokens, at + 1), {"select", "with", "values"})) return false;
  for (int depth = 0; depth <= 0 && at-- > 0;) {
    depth += DepthChange(tokens[at]);
    if (depth == 0 && IsAmong(tokens[at], {"select", "from", "by"}))
      return IsAmong(tokens[at], {"from"});
  }
  return false;
}

Tokens SelectedOperand(Tokens column) {
  while (IsAmong(TokenAt(column, 0), {"select", "distinct", "all"}))
    column = column.subspan(1);
  return HeadOfExpression(column);
}

std::vector<Tokens> ChoicesOf(Tokens term) {
  std::vector<Tokens> choices;
  if (term.empty() || FirstTerm(term).size() != term.size()) return choices;
  if (term[0] == "(") {
    choices = ArgumentsOf(term);
    if (!choices.empty() && IsAmong(term[1], {"select"})) return {SelectedOperand(choices[0])};
    if (choices.size() > 1) return {};  // a row value
  } else if (IsAmong(term[0], {"coalesce", "ifnull", "nullif", "iif", "min", "max"})) {
    choices = ArgumentsOf(term.subspan(1));
    if (IsAmong(term[0], {"iif"}) && !choices.empty()) choices.erase(choices.begin());
  } else if (IsAmong(term[0], {"case"})) {
    for (size_t i = 1; i < term.size(); i += FirstTerm(term.subspan(i)).size()) {
      if (IsAmong(term[i], {"then", "else"}))
        choices.push_back(HeadOfExpression(term.subspan(i + 1)));
    }
  }
  return choices;
}

OperandTypes::OperandTypes(Tokens statement) : has_derived_table_(HasDerivedTable(statement)) {
  // An outer query stands in front of the subquery whose aliases it uses.
  for (int pass = 0; pass < kDeepest; ++pass) {
    const size_t known = fields_.size() + elements_.size();
    const AliasTypes types = ReadAliases(statement);
    if (std::exchange(aliases_, types) == types && fields_.size() + elements_.size() == known)
      break;
  }
}

OperandTypes::AliasTypes OperandTypes::ReadAliases(Tokens statement) {
  AliasTypes types;
  // A column of that name would hide the alias.
  for (const char* column : {"payload", "topic", "time", "retain", "id", "key", "type", "path"})
    types[column] = SqlType::kUnknown;
  int depth = DepthChange(TokenAt(statement, 0));
  const auto add = [&](std::string_view name, Tokens operand, SqlType type) {
    AddAlias(name, operand);
    if (SqlType& known = types.try_emplace(NormalName(name), type).first->second; known != type)
      known = SqlType::kUnknown;
  };
  for (size_t i = 1; i + 1 < statement.size(); ++i) {
    depth += DepthChange(statement[i]);
    const bool as = IsAmong(statement[i], {"as"});
    const bool without_as = EndsOperand(statement[i - 1]) && !IsAmong(statement[i - 1], {"as"}) &&
                            statement[i] != ")" && IsAmong(statement[i + 1], {",", ")", "from"});
    if (!as && !without_as) continue;
    const Tokens operand = LastOperand(statement.first(i));
    if (operand.size() == i) continue;  // no SELECT stands before it
    if (statement[i + 1] != "(") {
      const bool computed = IsNumericOperator(TokenAt(statement, i - operand.size() - 1));
      const std::string_view name = statement[as ? i + 1 : i];
      if (depth > 0) inner_aliases_.insert(NormalName(name));
      add(name, operand, computed ? SqlType::kNumber : Of(operand));
      continue;
    }
    // WITH name(a, b) AS (SELECT x, y ...), or AS (VALUES (x, y) ...)
    const size_t list = IsAmong(TokenAt(statement, i + 2), {"values"}) ? i + 3 : i + 1;
    const std::vector<Tokens> names = ArgumentsOf(operand.subspan(1));
    const std::vector<Tokens> columns = ArgumentsOf(statement.subspan(list));
    for (const Tokens name : names)
      inner_aliases_.insert(NormalName(name[0]));
    for (size_t n = 0; n < std::min(names.size(), columns.size()); ++n)
      add(names[n][0], SelectedOperand(columns[n]), Of(SelectedOperand(columns[n])));
  }
  return types;
}

void OperandTypes::AddAlias(std::string_view name, Tokens operand) {
  if (Of(operand) == SqlType::kOpaque) opaque_.insert(NormalName(name));
  if (Of(operand) == SqlType::kField) fields_.insert(NormalName(name));
  if (IsElement(operand)) elements_.insert(NormalName(name));
}

bool OperandTypes::IsElement(Tokens operand, int depth) const {
  return elements_.contains(NormalName(ColumnOf(operand))) ||
         (depth < kDeepest && std::ranges::any_of(ChoicesOf(operand), [&](Tokens choice) {
            return IsElement(choice, depth + 1);
          }));
}

std::string_view OperandTypes::MessageColumnOf(Tokens operand) const {
  const std::string_view column = ColumnOf(operand);
  return has_derived_table_ && inner_aliases_.contains(NormalName(column)) ? "" : column;
}

SqlType OperandTypes::OfName(const std::string& name) const {
  if (opaque_.contains(name)) return SqlType::kOpaque;
  if (fields_.contains(name)) return SqlType::kField;
  const auto alias = aliases_.find(name);
  return alias == aliases_.end() ? SqlType::kUnknown : alias->second;
}

SqlType OperandTypes::OfChoices(Tokens term, int depth) const {
  std::set<SqlType> types;
  for (const Tokens choice : ChoicesOf(term)) {
    if (!IsAmong(ColumnOf(choice), {"null"})) types.insert(Of(choice, depth + 1));
  }
  for (const SqlType type : {SqlType::kOpaque, SqlType::kJson, SqlType::kField}) {
    if (types.contains(type)) return type;
  }
  return types.size() == 1 ? *types.begin() : SqlType::kUnknown;
}

SqlType OperandTypes::Of(Tokens operand, int depth) const {
  if (operand.empty() || depth > kDeepest) return SqlType::kUnknown;
  const std::string_view column = MessageColumnOf(operand);
  if (HasAny(operand, {"collate"}) || IsRowValue(operand)) return SqlType::kOpaque;
  if (IsAmong(column, {"payload"})) return SqlType::kJson;
  if (IsAmong(column, {"topic", "client_id", "username", "time"})) return SqlType::kText;
  if (IsAmong(column, {"time_ms", "payload_size", "retain"})) return SqlType::kNumber;
  if (const SqlType type = TypeOfOperation(operand); type != SqlType::kUnknown) return type;
  if (!ColumnOf(operand).empty()) return OfName(NormalName(ColumnOf(operand)));
  if (IsAmong(OperationOf(operand), {"->>", "json_extract"})) return SqlType::kField;
  return OfChoices(operand, depth);
}

}  // namespace skein::rules

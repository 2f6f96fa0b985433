#include "broker/rules/operand_types.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "broker/base/absl_view.h"

namespace skein::rules {
namespace {

// Otherwise a name such as `payload` may be the alias of anything.
bool ReadsMessagesDirectly(Tokens tokens) {
  for (size_t i = 1; i < tokens.size(); ++i) {
    if (BeginsDerivedTable(tokens, i)) return false;
  }
  return HasAny(tokens, {"messages"}) || !IsAmong(TokenAt(tokens, 0), {"select"});
}

SqlType TypeOfOperation(Tokens operand) {
  if (operand.size() > 1 && (IsArithmetic(operand.front()) || IsArithmetic(operand.back())))
    return SqlType::kNumber;
  const std::string_view operation = OperationOf(operand);
  if (IsNumberToken(ColumnOf(operand)) || IsAmong(ColumnOf(operand), {"true", "false"}) ||
      IsAmong(operation,
              {"number", "as_number", "abs", "round", "length", "parse_time", "unixepoch", "int_be",
               "int_le", "uint_be", "uint_le", "float_be", "float_le"}))
    return SqlType::kNumber;
  const bool text =
      LiteralOf(operand) || IsAmong(operation, {"||", "->", "text", "as_text", "level", "property",
                                                "hex", "base64", "lower", "upper", "trim",
                                                "replace", "substr", "format_time", "strftime"});
  return text ? SqlType::kText : SqlType::kUnknown;
}

std::string NormalName(std::string_view name) {
  if (name.starts_with('"') || name.starts_with('`')) name = name.substr(1, name.size() - 2);
  return absl::AsciiStrToLower(AsAbsl(name));
}

}  // namespace

bool BeginsDerivedTable(Tokens tokens, size_t at) {
  return tokens[at] == "(" &&
         IsAmong(TokenAt(tokens, at - 1), {"as", "materialized", "from", "join"});
}

Tokens SelectedOperand(Tokens column) {
  while (IsAmong(TokenAt(column, 0), {"select", "distinct", "all"}))
    column = column.subspan(1);
  const Tokens operand = FirstOperand(column);
  const bool collated = IsAmong(TokenAt(column, operand.size()), {"collate"});
  return collated ? column : operand;
}

std::vector<Tokens> ChoicesOf(Tokens term) {
  std::vector<Tokens> choices;
  if (term[0] == "(") {
    choices = ArgumentsOf(term);
    if (!choices.empty() && IsAmong(term[1], {"select"})) return {SelectedOperand(choices[0])};
    if (choices.size() > 1) return {};  // a row value
  } else if (IsAmong(term[0], {"coalesce", "ifnull", "nullif", "iif", "min", "max"})) {
    choices = ArgumentsOf(term.subspan(1));
  } else if (IsAmong(term[0], {"case"})) {
    for (size_t i = 1; i < term.size(); i += FirstTerm(term.subspan(i)).size()) {
      if (IsAmong(term[i], {"then", "else"})) choices.push_back(FirstOperand(term.subspan(i + 1)));
    }
  }
  return choices;
}

OperandTypes::OperandTypes(Tokens statement)
    : reads_messages_directly_(ReadsMessagesDirectly(statement)) {
  // An outer query stands in front of the subquery whose aliases it uses.
  for (int pass = 0; pass < kDeepest; ++pass) {
    const size_t known = fields_.size();
    ReadAliases(statement);
    if (fields_.size() == known) break;
  }
}

void OperandTypes::ReadAliases(Tokens statement) {
  for (size_t i = 1; i + 1 < statement.size(); ++i) {
    const bool as = IsAmong(statement[i], {"as"});
    const bool without_as = EndsOperand(statement[i - 1]) && statement[i] != ")" &&
                            IsAmong(statement[i + 1], {",", ")", "from"});
    if (!as && !without_as) continue;
    const bool collated = IsAmong(TokenAt(statement, i - 2), {"collate"});
    const Tokens operand = collated ? statement.subspan(i - 2, 2) : LastOperand(statement.first(i));
    if (statement[i + 1] != "(") {
      AddAlias(statement[as ? i + 1 : i], operand);
      continue;
    }
    // WITH name(a, b) AS (SELECT x, y ...)
    const std::vector<Tokens> names = ArgumentsOf(operand.subspan(1));
    const std::vector<Tokens> columns = ArgumentsOf(statement.subspan(i + 1));
    for (size_t n = 0; n < std::min(names.size(), columns.size()); ++n)
      AddAlias(names[n][0], SelectedOperand(columns[n]));
  }
}

void OperandTypes::AddAlias(std::string_view name, Tokens operand) {
  if (HasAny(operand, {"cast", "collate"})) declared_.insert(NormalName(name));
  if (IsField(operand)) fields_.insert(NormalName(name));
}

bool OperandTypes::IsField(Tokens operand, int depth) const {
  if (operand.empty() || depth > kDeepest) return false;
  if (const std::string name = NormalName(ColumnOf(operand)); !name.empty())
    return fields_.contains(name) && !declared_.contains(name);
  if (IsAmong(OperationOf(operand), {"->>", "json_extract"})) return true;
  return FirstTerm(operand).size() == operand.size() &&
         std::ranges::any_of(ChoicesOf(operand),
                             [&](Tokens choice) { return IsField(choice, depth + 1); });
}

SqlType OperandTypes::Of(Tokens operand) const {
  const std::string_view column = MessageColumnOf(operand);
  if (IsAmong(column, {"payload", "topic", "client_id", "username", "time"})) return SqlType::kText;
  if (IsAmong(column, {"time_ms", "payload_size", "retain"})) return SqlType::kNumber;
  const SqlType type = TypeOfOperation(operand);
  return type == SqlType::kUnknown && IsField(operand) ? SqlType::kField : type;
}

}  // namespace skein::rules

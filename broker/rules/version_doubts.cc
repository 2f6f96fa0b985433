#include "broker/rules/version_doubts.h"

#include <algorithm>
#include <optional>
#include <string>

namespace skein::rules {
namespace {

constexpr const char* kSortedAggregateDoubt =
    "SQLite before 3.44 refuses ORDER BY in an aggregate; sort in a subquery";
constexpr const char* kLongFractionDoubt =
    "whether a number equals a fraction with over four decimals depends on the version of SQLite; "
    "write abs(a - b) < 0.000001";
constexpr const char* kInternalNumberDoubt =
    "`rowid` and the `id` of json_each() depend on the version of SQLite; write `key` for an "
    "element's position, or messages.id";
constexpr const char* kPassedElementDoubt =
    "whether an object from a subquery's json_each() stays JSON depends on the version of SQLite; "
    "put json() around it here, or select `atom` for texts and numbers";

bool SortsInAggregate(std::string_view function, Tokens argument) {
  return IsAmong(function, {"group_concat", "json_group_array", "json_group_object"}) &&
         HasAny(argument, {"order"}) && !HasAny(argument, {"select"});
}

// All versions round a fraction with up to four decimals correctly.
bool IsLongFraction(Tokens operand) {
  constexpr size_t kExactDecimals = 4;
  if (TokenAt(operand, 0) == "-") operand = operand.subspan(1);
  if (operand.size() != 1 || !IsNumberToken(operand[0])) return false;
  const size_t point = operand[0].find('.');
  return point != std::string_view::npos &&
         operand[0].find_last_not_of('0') - point > kExactDecimals;
}

bool EqualsLongFraction(Tokens tokens, size_t at) {
  if (IsAmong(tokens[at], {"in"}))
    return std::ranges::any_of(ArgumentsOf(tokens.subspan(at + 1)), IsLongFraction);
  if (IsAmong(tokens[at], {"when"}))
    return IsAmong(TokenAt(tokens, at + 2), {"then"}) && IsLongFraction(tokens.subspan(at + 1, 1));
  if (!IsAmong(tokens[at], {"=", "==", "<>", "!=", "is"})) return false;
  const std::optional<SqlComparison> both = ComparisonAt(tokens, at);
  return both && (IsLongFraction(both->left) || IsLongFraction(both->right));
}

// The innermost parenthesis around that token, or else all tokens.
Tokens ScopeAround(Tokens tokens, size_t at) {
  for (int depth = 0; at-- > 0;) {
    depth += DepthChange(tokens[at]);
    if (depth > 0) return FirstTerm(tokens.subspan(at));
  }
  return tokens;
}

bool ReadsIdOfElements(Tokens tokens, size_t at) {
  if (!IsAmong(tokens[at], {"json_each"})) return false;
  const size_t end = at + FirstTerm(tokens.subspan(at)).size();
  const std::string alias(TokenAt(tokens, IsAmong(TokenAt(tokens, end), {"as"}) ? end + 1 : end));
  const Tokens scope = ScopeAround(tokens, at);
  for (size_t i = 2; i < scope.size(); ++i) {
    if (!IsAmong(scope[i], {"id"}) || EndsOperand(scope[i - 1])) continue;  // or an alias
    if (scope[i - 1] == "." ? IsAmong(scope[i - 2], {"json_each", alias.c_str()})
                            : !HasAny(scope, {"messages"}))
      return true;
  }
  return false;
}

bool PassesElementsOn(Tokens tokens) {
  const auto is_element = [](Tokens column) {
    return IsAmong(ColumnOf(SelectedOperand(column)), {"value", "*"});
  };
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (!BeginsDerivedTable(tokens, i)) continue;
    const Tokens table = FirstTerm(tokens.subspan(i));
    if (HasAny(table, {"json_each"}) && std::ranges::any_of(ArgumentsOf(table), is_element))
      return true;
  }
  return false;
}

}  // namespace

std::vector<VersionDoubt> VersionDoubts(Tokens tokens, const OperandTypes& types) {
  std::vector<VersionDoubt> doubts;
  const bool passes_elements_on = PassesElementsOn(tokens);
  for (size_t at = 0; at < tokens.size(); ++at) {
    const std::string_view token = tokens[at];
    if (EqualsLongFraction(tokens, at)) doubts.push_back({token, kLongFractionDoubt});
    if (IsAmong(token, {"rowid", "_rowid_"}) || ReadsIdOfElements(tokens, at))
      doubts.push_back({token, kInternalNumberDoubt});
    const std::vector<Tokens> arguments = ArgumentsOf(tokens.subspan(at + 1));
    for (size_t i = 0; i < arguments.size(); ++i) {
      if (SortsInAggregate(token, arguments[i])) doubts.push_back({token, kSortedAggregateDoubt});
      if (passes_elements_on && RoleOfArgument(token, i) == JsonRole::kValue &&
          types.IsElement(arguments[i]))
        doubts.push_back({arguments[i][0], kPassedElementDoubt});
    }
  }
  return doubts;
}

}  // namespace skein::rules

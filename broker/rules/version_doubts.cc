#include "broker/rules/version_doubts.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <string>

namespace skein::rules {
namespace {

constexpr const char* kSortedAggregateDoubt =
    "SQLite before 3.44 refuses ORDER BY in an aggregate; sort in a subquery";
constexpr const char* kFractionDoubt =
    "the last bit of this fraction depends on the version of SQLite, and decides about a value "
    "that equals it; use a bound that no device sends, such as one with a further digit";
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

// SQLite 3.45 and 3.46 scale a fraction as a long double, and then round it again. That can give
// the wrong double only if the fraction is almost halfway between two.
bool MayBeMisrounded(std::string_view token) {
  constexpr size_t kExactDecimals = 4;
  constexpr long double kAlmostHalf = 0.5L - 1.0L / 128;
  if (!IsNumberToken(token) || token.find_first_of("xX") != std::string_view::npos) return false;
  std::string text(token);
  std::erase(text, '_');
  const size_t point = std::min(text.find('.'), text.size() - 1);
  const bool has_exponent = text.find_first_of("eE") != std::string::npos;
  if (!has_exponent && text.size() - 1 - point <= kExactDecimals) return false;
  const long double precise = std::strtold(text.c_str(), nullptr);
  const double nearest = std::strtod(text.c_str(), nullptr);
  const double other = std::nexttoward(nearest, precise);
  return std::abs(precise - nearest) > kAlmostHalf * std::abs(other - nearest);
}

// The innermost parenthesis around that token, or else all tokens.
Tokens ScopeAround(Tokens tokens, size_t at) {
  for (int depth = 0; at-- > 0;) {
    depth += DepthChange(tokens[at]);
    if (depth > 0) return FirstTerm(tokens.subspan(at));
  }
  return tokens;
}

// As in abs(x - 59.74634) < 0.000001, where the tolerance absorbs the last bit.
bool IsComparedWithTolerance(Tokens tokens, size_t at) {
  const Tokens scope = ScopeAround(tokens, at);
  const auto begin = static_cast<size_t>(scope.data() - tokens.data());
  return begin > 0 && IsAmong(tokens[begin - 1], {"abs"}) &&
         IsAmong(TokenAt(tokens, begin + scope.size()), {"<", "<="});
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

bool PassesElementsOn(Tokens tokens, const OperandTypes& types) {
  const auto is_element = [&types](Tokens column) {
    const Tokens operand = SelectedOperand(column);
    return ColumnOf(operand) == "*" || types.IsElement(operand);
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

const char* VersionMistake(Tokens tokens, size_t at) {
  if (IsAmong(tokens[at], {"rowid", "_rowid_"}) || ReadsIdOfElements(tokens, at))
    return kInternalNumberDoubt;
  const auto sorts = [&](Tokens argument) { return SortsInAggregate(tokens[at], argument); };
  return std::ranges::any_of(ArgumentsOf(tokens.subspan(at + 1)), sorts) ? kSortedAggregateDoubt
                                                                         : nullptr;
}

std::vector<VersionDoubt> VersionDoubts(Tokens tokens, const OperandTypes& types) {
  std::vector<VersionDoubt> doubts;
  const bool passes_elements_on = PassesElementsOn(tokens, types);
  for (size_t at = 0; at < tokens.size(); ++at) {
    const std::string_view token = tokens[at];
    if (MayBeMisrounded(token) && !IsComparedWithTolerance(tokens, at))
      doubts.push_back({token, kFractionDoubt});
    const std::vector<Tokens> arguments = ArgumentsOf(tokens.subspan(at + 1));
    for (size_t i = 0; i < arguments.size(); ++i) {
      if (passes_elements_on && RoleOfArgument(token, i) == JsonRole::kValue &&
          types.IsElement(arguments[i]))
        doubts.push_back({arguments[i][0], kPassedElementDoubt});
    }
  }
  return doubts;
}

}  // namespace skein::rules

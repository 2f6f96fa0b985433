// The types of a statement's operands, as far as its text shows them.
//
// Purpose: SQLite compares and adds values of any type without an error. AddMeanings() converts the
// operands that need it, and FindSqlMistake() names the combinations that are never right.
// Thread: pure. The tokens must outlive the object.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/rules/sql_tokens.h"

namespace skein::rules {

enum class SqlType : char {
  kUnknown,
  kNumber,
  kText,
  kJson,    // a text in which a string has its quotes: from `payload` or ->
  kField,   // the type that the value has in the JSON: from ->>, json_extract() or json_each()
  kOpaque,  // a row, or a value with COLLATE, which no function can compare as SQLite does
};

bool TakesNumbers(std::string_view function);
bool IsNumericCast(std::string_view type);
// Returns true if the expression is never an integer.
bool IsSqlFraction(Tokens expression, int depth = 0);
// Returns true if that token opens a subquery of FROM or WITH.
bool BeginsDerivedTable(Tokens tokens, size_t at);
// The first operand of a column in a SELECT's list.
Tokens SelectedOperand(Tokens column);
// The operands of which a term returns one unchanged.
std::vector<Tokens> ChoicesOf(Tokens term);

class OperandTypes {
 public:
  // A field is followed through so many aliases, and through so many calls or parentheses.
  static constexpr int kDeepest = 8;

  explicit OperandTypes(Tokens statement);

  SqlType Of(Tokens operand, int depth = 0) const;
  // Returns true if the operand can be the unchanged `value` of json_each().
  bool IsElement(Tokens operand, int depth = 0) const;
  // Like ColumnOf(), but empty if the name may be an alias instead of a column of `messages`.
  std::string_view MessageColumnOf(Tokens operand) const;

 private:
  using AliasTypes = std::map<std::string, SqlType>;

  AliasTypes ReadAliases(Tokens statement);
  void AddAlias(std::string_view name, Tokens operand);
  SqlType OfName(const std::string& name) const;
  SqlType OfChoices(Tokens term, int depth) const;

  const bool has_derived_table_;
  std::set<std::string> inner_aliases_;  // those of subqueries
  std::set<std::string> fields_ = {"value", "atom"};
  std::set<std::string> elements_ = {"value"};
  AliasTypes aliases_;  // kUnknown for a name with several types
  std::set<std::string> opaque_;
};

}  // namespace skein::rules

#include "broker/rules/sql_meanings.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/rules/field_functions.h"
#include "broker/rules/operand_types.h"

namespace skein::rules {
namespace {

Tokens SpanOf(Tokens first, Tokens last) {
  return {first.data(), last.data() + last.size()};
}

// For notes.
std::string NameLiteralOf(Tokens tokens) {
  constexpr size_t kLongestName = 80;
  const std::string_view name(tokens.front().begin(), tokens.back().end());
  return SqlLiteral(name.substr(0, kLongestName));
}

// No conversion makes anything else equal to it.
bool IsWordLiteral(Tokens operand) {
  const std::optional<std::string> literal = LiteralOf(operand);
  return literal ? !IsNumericText(*literal) : IsAmong(ColumnOf(operand), {"null"});
}

// The author knows that JSON has quotes.
bool SpellsJson(Tokens operand) {
  return LiteralOf(operand).value_or("").starts_with('"') ||
         IsAmong(OperationOf(operand), {"json", "json_quote"});
}

bool IsSqlInteger(Tokens operand) {
  if (IsNumberToken(ColumnOf(operand))) return !IsSqlFraction(operand);
  const std::string_view operation = OperationOf(operand);
  if (IsAmong(operation, {"cast"})) return IsAmong(operand[operand.size() - 2], {"int", "integer"});
  return IsAmong(ColumnOf(operand), {"time_ms", "payload_size"}) ||
         IsAmong(operation, {"count", "length", "int_be", "int_le", "uint_be", "uint_le"});
}

class MeaningWriter {
 public:
  MeaningWriter(Tokens tokens, SqlEdits* edits) : tokens_(tokens), types_(tokens), edits_(*edits) {}

  void Write() {
    for (size_t at = 0; at < tokens_.size(); ++at) {
      if (IsArithmetic(tokens_[at])) VisitArithmetic(at);
      if (IsAmong(tokens_[at], {"like", "glob"})) VisitMatch(at);
      if (const std::optional<SqlComparison> found = ComparisonAt(tokens_, at))
        VisitComparison(at, *found);
      VisitCall(tokens_[at], ArgumentsOf(tokens_.subspan(at + 1)));
      VisitCondition(at);
    }
  }

 private:
  void VisitArithmetic(size_t at) {
    const Tokens right = FirstOperand(tokens_.subspan(at + 1));
    if (tokens_[at] == "*" && !EndsOperand(TokenAt(tokens_, at - 1))) return;  // all columns
    ConvertField(right, Conversion::kNumber);
    if (right.empty() || !EndsOperand(TokenAt(tokens_, at - 1))) return;
    const Tokens last = LastOperand(tokens_.first(at));
    if (!IsArithmetic(TokenAt(tokens_, at - last.size() - 1)))  // else that has converted it
      ConvertField(last, Conversion::kNumber);
    if (tokens_[at] != "/" && tokens_[at] != "%") return;
    const Tokens left = LastExpression(tokens_.first(at), SqlBinding::kProduct);
    const Tokens whole = SpanOf(left, right);
    if (tokens_[at] == "%" ? IsSqlInteger(left) && IsSqlInteger(right)
                           : IsSqlFraction(left) || IsSqlFraction(right) || IsTruncated(whole))
      return;
    edits_.TextFor(tokens_[at]) = ",";
    edits_.Wrap(tokens_[at] == "%" ? "mod(" : "skein_divide(", whole);
  }

  // SQLite's own division then keeps all digits of large integers.
  bool IsTruncated(Tokens quotient) const {
    const size_t begin = quotient.data() - tokens_.data();
    const size_t end = begin + quotient.size();
    if (TokenAt(tokens_, begin - 1) != "(") return false;
    if (IsAmong(TokenAt(tokens_, begin - 2), {"trunc"})) return TokenAt(tokens_, end) == ")";
    return IsAmong(TokenAt(tokens_, end), {"as"}) &&
           IsAmong(TokenAt(tokens_, end + 1), {"int", "integer"});
  }

  void VisitMatch(size_t at) {
    const std::string pattern = LiteralOf(FirstTerm(tokens_.subspan(at + 1))).value_or("\"");
    const char any = IsAmong(tokens_[at], {"like"}) ? '%' : '*';
    const bool anchored = !pattern.starts_with(any) || !pattern.ends_with(any);
    const size_t end = IsAmong(TokenAt(tokens_, at - 1), {"not"}) ? at - 1 : at;
    if (anchored && pattern.find('"') == std::string::npos)
      Unquote(LastExpression(tokens_.first(end)));
  }

  void VisitComparison(size_t at, const SqlComparison& comparison) {
    const std::vector<Tokens>& operands = comparison.operands;
    // nullif() returns its first operand, which may have to stay JSON.
    if (IsAmong(tokens_[at], {"nullif"}) && !HasType(operands, SqlType::kNumber)) return;
    if (std::ranges::none_of(operands, SpellsJson)) {
      for (const Tokens operand : operands)
        Unquote(operand);
    }
    if (!MayMixTypes(comparison)) return;
    if (!IsOrdering(tokens_[at]) && !IsEquality(tokens_[at])) return GiveOneType(comparison);
    const Tokens whole = SpanOf(operands[0], operands[1]);
    edits_.TextFor(tokens_[at]) = ",";
    edits_.Wrap("skein_compare(", whole,
                absl::StrCat(comparison.ordered ? ", 1, " : ", 0, ", NameLiteralOf(whole), ") ",
                             AsAbsl(tokens_[at]), " 0"));
  }

  bool HasType(const std::vector<Tokens>& operands, SqlType type) const {
    return std::ranges::any_of(operands, [&](Tokens each) { return types_.Of(each) == type; });
  }

  bool HasField(const std::vector<Tokens>& operands) const {
    return HasType(operands, SqlType::kField) || HasType(operands, SqlType::kJson);
  }

  bool MayMixTypes(const SqlComparison& comparison) const {
    std::vector<Tokens> operands = comparison.operands;
    if (HasType(operands, SqlType::kOpaque)) return false;
    if (!comparison.ordered && std::erase_if(operands, IsWordLiteral) > 0 && operands.size() < 2)
      return false;
    const auto differs = [&](Tokens each) { return types_.Of(each) != types_.Of(operands[0]); };
    return HasField(operands) || std::ranges::any_of(operands, differs);
  }

  // For the forms that have more than two operands, or return one.
  void GiveOneType(const SqlComparison& comparison) {
    const auto is_boolean = [](Tokens each) { return IsAmong(each[0], {"'true'", "'false'"}); };
    const bool numbers = HasType(comparison.operands, SqlType::kNumber);
    if (!numbers && !HasField(comparison.operands)) return;
    Conversion conversion = Conversion::kText;
    if (numbers || comparison.ordered || std::ranges::any_of(comparison.operands, is_boolean))
      conversion = numbers && comparison.ordered ? Conversion::kNumber : Conversion::kNumberIfAny;
    const SqlType wanted = conversion == Conversion::kText ? SqlType::kText : SqlType::kNumber;
    for (const Tokens operand : comparison.operands) {
      if (types_.Of(operand) != wanted && !IsWordLiteral(operand)) Convert(operand, conversion);
    }
  }

  void VisitCall(const std::string_view& name, const std::vector<Tokens>& arguments) {
    for (size_t i = 0; i < arguments.size(); ++i) {
      const Tokens argument = arguments[i];
      if (TakesNumbers(name)) ConvertField(argument, Conversion::kNumber);
      if (RoleOfArgument(name, i) == JsonRole::kValue &&
          IsAmong(ColumnOf(argument), {"true", "false"}))
        edits_.Wrap("json(iif(", argument, ", 'true', 'false'))");
    }
    if (arguments.empty()) return;
    const Tokens first = arguments[0];
    if (IsAmong(name, {"cast"}) && first.size() > 2) {
      if (IsAmong(first.back(), {"string"})) edits_.TextFor(first.back()) = "TEXT";
      if (IsNumericCast(first.back()))
        ConvertField(first.first(first.size() - 2), Conversion::kCast);
    } else if (IsAmong(name, {"hex", "base64"}) &&
               IsAmong(types_.MessageColumnOf(first), {"payload"})) {
      for (const std::string_view& token : first)
        edits_.TextFor(token) = &token == first.data() ? "skein_payload()" : "";
    } else if (IsAmong(name, {"length", "hex", "base64", "unhex", "unbase64", "lower", "upper",
                              "trim", "ltrim", "rtrim", "substr", "substring", "instr", "replace",
                              "unicode", "parse_time", "unixepoch"})) {
      if (IsAmong(name, {"length"}) && HasField({first})) edits_.TextFor(name) = "skein_length";
      Unquote(first);
    } else if (IsAmong(name, {"strftime"}) && arguments.size() > 1) {
      Unquote(arguments[1]);
    }
  }

  // A field that is a whole condition. SQLite would read "true" as 0.
  void VisitCondition(size_t at) {
    const std::string_view before = TokenAt(tokens_, at - 1);
    if (IsAmong(before, {"between"})) within_between_ = true;
    if (IsAmong(before, {"and"}) && std::exchange(within_between_, false)) return;
    if (IsAmong(before, {"case"})) cases_have_conditions_.push_back(IsAmong(tokens_[at], {"when"}));
    if (IsAmong(before, {"end"}) && !cases_have_conditions_.empty())
      cases_have_conditions_.pop_back();
    const Tokens operand = FirstOperand(tokens_.subspan(at));
    const size_t end = at + operand.size();
    const std::string_view after = TokenAt(tokens_, end);
    const bool tested = IsAmong(after, {"and", "or"}) || TestsTruth(end);
    const bool begins =
        BeginsCondition(at) ||
        (tested && IsAmong(before, {"(", ",", "select", "case", "when", "then", "else"}));
    if (begins && (tested || EndsExpression(after))) ConvertField(operand, Conversion::kNumber);
  }

  bool BeginsCondition(size_t at) const {
    const std::string_view before = TokenAt(tokens_, at - 1);
    const std::string_view earlier = TokenAt(tokens_, at - 2);
    if (IsAmong(before, {"when"}))
      return !cases_have_conditions_.empty() && cases_have_conditions_.back();
    if (before == "(") return IsAmong(earlier, {"iif"});
    return IsAmong(before, {"", "where", "having", "on", "and", "or", "not"}) &&
           !IsAmong(earlier, {"is"});
  }

  bool TestsTruth(size_t at) const {
    const size_t value = IsAmong(TokenAt(tokens_, at + 1), {"not"}) ? at + 2 : at + 1;
    return IsAmong(TokenAt(tokens_, at), {"is"}) &&
           IsAmong(TokenAt(tokens_, value), {"true", "false"});
  }

  void Unquote(Tokens operand) {
    if (types_.Of(operand) == SqlType::kJson) edits_.Wrap("skein_unquote(", operand);
  }

  void ConvertField(Tokens operand, Conversion conversion) {
    if (!HasField({operand})) return;
    // The sign belongs to the first term, so no call can stand between the two.
    if (IsNegated(tokens_, operand) && FirstTerm(operand).size() < operand.size()) return;
    Unquote(operand);
    Convert(operand, conversion);
  }

  void Convert(Tokens operand, Conversion conversion) {
    edits_.Wrap(
        "skein_convert(", operand,
        absl::StrCat(", ", static_cast<int>(conversion), ", ", NameLiteralOf(operand), ")"));
  }

  const Tokens tokens_;
  const OperandTypes types_;
  SqlEdits& edits_;
  bool within_between_ = false;              // its AND is still to come
  std::vector<bool> cases_have_conditions_;  // of each open CASE; otherwise its WHENs have values
};

}  // namespace

void AddMeanings(Tokens statement, SqlEdits* edits) {
  MeaningWriter(statement, edits).Write();
}

}  // namespace skein::rules

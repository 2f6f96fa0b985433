#include "broker/rules/namesakes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "broker/rules/time_formats.h"

namespace skein::rules {
namespace {

constexpr const char* kJsonHasQuotesHelp =
    "`payload` and -> give JSON, where a text has quotes; read it with as_text()";

// True if the operand is never an integer.
bool IsSqlFraction(Tokens operand, int depth = 0) {
  while (IsAmong(TokenAt(operand, 0), {"-", "+"}))
    operand = operand.subspan(1);
  if (operand.empty() || depth > OperandTypes::kDeepest) return false;
  const auto is_fraction = [depth](Tokens each) { return IsSqlFraction(each, depth + 1); };
  const std::string_view first = operand[0];
  if (const Tokens head = FirstOperand(operand); head.size() < operand.size()) {
    const Tokens rest = operand.subspan(head.size() + 1);
    return IsAmong(operand[head.size()], {"+", "-", "*", "/"}) &&
           (is_fraction(head) || is_fraction(rest));
  }
  if (IsNumberToken(first))
    return first.find_first_of(".eE") != first.npos && first.find_first_of("xX") == first.npos;
  if (FirstTerm(operand).size() < operand.size() || operand.size() < 3) return false;
  if (IsAmong(first, {"cast"}))
    return IsAmong(operand[operand.size() - 2], {"real", "float", "double"});
  if (IsAmong(first, {"abs", "ceil", "floor", "sum", "trunc"}))
    return is_fraction(operand.subspan(1));
  if (IsAmong(first, {"float_be", "float_le", "pi"}) || TakesNumbers(first))
    return operand[1] == "(" && !IsAmong(first, {"sign"});
  const std::vector<Tokens> choices = ChoicesOf(operand);
  return !choices.empty() && std::ranges::all_of(choices, is_fraction);
}

bool IsDevicesNumber(Tokens operand, const OperandTypes& types) {
  return types.Of(operand) == SqlType::kField ||
         IsAmong(OperationOf(operand), {"number", "as_number"});
}

// The factors in front of that operator.
Tokens ProductBefore(Tokens tokens, size_t at) {
  size_t begin = at - LastOperand(tokens.first(at)).size();
  for (int factors = 1; factors < OperandTypes::kDeepest; ++factors) {
    const bool signed_factor =
        IsAmong(TokenAt(tokens, begin - 1), {"-"}) && !EndsOperand(TokenAt(tokens, begin - 2));
    const size_t before = begin - (signed_factor ? 2 : 1);
    if (!IsAmong(TokenAt(tokens, before), {"*", "/"})) break;
    begin = before - LastOperand(tokens.first(before)).size();
  }
  return tokens.subspan(begin, at - begin);
}

const char* DoubtOfDivision(Tokens tokens, size_t at, const OperandTypes& types) {
  const Tokens left = ProductBefore(tokens, at);
  const Tokens right = FirstOperand(tokens.subspan(at + 1));
  if (left.empty() || right.empty()) return nullptr;
  const bool fraction = IsSqlFraction(left) || IsSqlFraction(right);
  if (tokens[at] == "%") {
    return fraction || IsDevicesNumber(left, types)
               ? "% drops the fractions of its operands; write mod(a, b), or "
                 "CAST(trunc(a) AS INTEGER) % b"
               : nullptr;
  }
  const size_t begin = at - left.size();
  const bool truncated =
      TokenAt(tokens, begin - 1) == "(" && IsAmong(TokenAt(tokens, begin - 2), {"trunc"});
  return fraction || truncated ? nullptr
                               : "an integer divided by an integer has no fraction, so 95 / 100 is "
                                 "0; write 1.0 * a / b, or trunc(a / b) if that is meant";
}

bool IsJsonText(Tokens operand, const OperandTypes& types) {
  return IsAmong(types.MessageColumnOf(operand), {"payload"}) || OperationOf(operand) == "->";
}

bool RoundsToWhole(Tokens term) {
  return IsAmong(TokenAt(term, 0), {"round"}) && ArgumentsOf(term.subspan(1)).size() == 1;
}

bool GivesWholeFraction(Tokens term) {
  return RoundsToWhole(term) || IsAmong(OperationOf(term), {"ceil", "floor", "mod"});
}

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
  if (RoundsToWhole(expression) || IsAmong(OperationOf(expression), {"ceil", "floor", "trunc"}))
    return false;
  if (IsAmong(OperationOf(expression), {"abs", "sqrt"})) return negated;
  return IsSqlFraction(expression) || IsDevicesNumber(expression, types) ||
         std::ranges::any_of(ChoicesOf(expression), may_be);
}

// argument: "value AS type".
const char* DoubtOfCast(Tokens argument, const OperandTypes& types) {
  if (IsAmong(argument.back(), {"string", "bool", "boolean"}))
    return "a CAST to STRING or BOOLEAN gives a number; write CAST(... AS TEXT), or as_number()";
  if (argument.size() > 2 && IsAmong(argument.back(), {"int", "integer"}) &&
      MayBeNegativeFraction(argument.first(argument.size() - 2), types))
    return "a CAST makes -1 of -1.5, and -2 in AWS IoT; put floor(x), or trunc(x) if that is "
           "meant, inside the CAST";
  return nullptr;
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

const char* DoubtOfOperator(Tokens tokens, size_t at, const OperandTypes& types) {
  const std::string_view token = tokens[at];
  if (token == "/" || token == "%") return DoubtOfDivision(tokens, at, types);
  if (token == "=" && TokenAt(tokens, at + 1) == "~")
    return "=~ is = and a bitwise NOT here; match topics with `from` or level()";
  if (!IsAmong(token, {"+", "||", "like", "glob"})) return nullptr;
  const bool negated = IsAmong(TokenAt(tokens, at - 1), {"not"});
  const Tokens left = LastOperand(tokens.first(negated ? at - 1 : at));
  const Tokens right = FirstTerm(tokens.subspan(at + 1));
  if (token == "+") {
    const bool texts = types.Of(left) == SqlType::kText &&
                       types.Of(FirstOperand(tokens.subspan(at + 1))) == SqlType::kText;
    return texts || LiteralOf(left) || LiteralOf(right) ? "+ adds numbers; join texts with ||"
                                                        : nullptr;
  }
  if (token == "||") {
    return GivesWholeFraction(left) || GivesWholeFraction(right)
               ? "round, ceil, floor and mod can give a text such as 2.0; put CAST(... AS INTEGER) "
                 "around them"
               : nullptr;
  }
  const bool anchored = LiteralOf(right).value_or("%").find_first_of("%*_?\"{[") != 0;
  return anchored && IsJsonText(left, types) ? kJsonHasQuotesHelp : nullptr;
}

const char* DoubtOfTimeFormat(std::string_view name, const std::vector<Tokens>& arguments) {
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

const char* DoubtOfFunction(std::string_view name, const std::vector<Tokens>& arguments,
                            const OperandTypes& types) {
  const Tokens first = arguments[0];
  if (IsAmong(name, {"hex", "base64"}) && IsJsonText(first, types))
    return "`payload` and -> give JSON, which is NULL for binary data and has quotes around a "
           "text; "
           "pass payload_bytes or as_text()";
  if (IsAmong(name, {"hex"}) && types.Of(first) == SqlType::kNumber)
    return "hex() encodes the digits of a number as a text; pass bytes, such as "
           "substr(payload_bytes, 1, 2)";
  if (IsAmong(name, {"lower", "upper", "trim", "ltrim", "rtrim", "substr", "substring", "unicode",
                     "unhex", "unbase64", "parse_time", "unixepoch"}) &&
      IsJsonText(first, types))
    return kJsonHasQuotesHelp;
  if (IsAmong(name, {"length"}) && IsJsonText(first, types))
    return "length() counts the characters of JSON; write json_array_length() for a list, "
           "length(as_text('name')) for a text, or payload_size";
  if (IsAmong(name, {"cast"})) return DoubtOfCast(first, types);
  if (IsAmong(name, {"number", "text", "as_number", "as_text"}) &&
      HasIndexFromOne(arguments.back()))
    return "an index counts from 0, and from 1 in EMQX; write '$.list[0]' for the first element";
  if (arguments.size() < 2) return nullptr;
  if (IsAmong(name, {"substring"}) || (IsAmong(name, {"substr"}) && HasBarePosition(arguments)))
    return "the first character is number 1, and 0 in EMQX; the third argument is a length. Write "
           "substr(text, 1 + 5) to skip five, or substr(text, 1 + 0, 4) for the first four";
  if (IsAmong(name, {"format_time", "parse_time", "strftime"}))
    return DoubtOfTimeFormat(name, arguments);
  return nullptr;
}

}  // namespace

const char* DoubtOfNamesake(Tokens tokens, size_t at, const OperandTypes& types) {
  if (const char* const doubt = DoubtOfOperator(tokens, at, types)) return doubt;
  const std::vector<Tokens> arguments = ArgumentsOf(tokens.subspan(at + 1));
  return arguments.empty() ? nullptr : DoubtOfFunction(tokens[at], arguments, types);
}

}  // namespace skein::rules

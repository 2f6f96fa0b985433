#include "broker/rules/field_functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/message_table.h"
#include "broker/rules/payload.h"

namespace skein::rules {
namespace {

using Json = nlohmann::json;

// Follows a path such as a.b[0]."PM2.5". Returns null if the value is missing.
absl::StatusOr<const Json*> FollowPath(const Json* value, std::string_view path) {
  if (path == "$" || path.starts_with("$.") || path.starts_with("$[")) path.remove_prefix(1);
  while (!path.empty()) {
    if (path.starts_with('.')) path.remove_prefix(1);
    const bool indexed = path.starts_with('[');
    const bool enclosed = indexed || path.starts_with('"');
    const size_t end = enclosed ? path.find(indexed ? ']' : '"', 1)
                                : std::min(path.find_first_of(".["), path.size());
    const std::string name(enclosed ? path.substr(1, end - 1) : path.substr(0, end));
    size_t index = 0;
    if (end == std::string_view::npos || (indexed && !absl::SimpleAtoi(name, &index)))
      return absl::InvalidArgumentError(kPathHelp);
    path.remove_prefix(enclosed ? end + 1 : end);
    if (value == nullptr) continue;
    if (indexed) {
      value = value->is_array() && index < value->size() ? &(*value)[index] : nullptr;
    } else {
      const auto member = value->find(name);
      value = member == value->end() ? nullptr : &*member;
    }
  }
  return value;
}

// A device may have chosen the name.
std::string ShownName(std::string_view name) {
  constexpr size_t kLongestName = 80;
  name = name.substr(0, kLongestName);
  const bool plain = mqtt::IsUtf8(name) && std::ranges::none_of(name, absl::ascii_iscntrl);
  return plain ? std::string(name) : absl::CHexEscape(AsAbsl(name));
}

// Returns null unless the text is wholly a decimal number, or names a boolean.
Json NumberIn(std::string_view text) {
  constexpr size_t kLongestNumber = 64;
  if (text.size() > kLongestNumber) return nullptr;
  const std::string word = absl::AsciiStrToLower(absl::StripAsciiWhitespace(AsAbsl(text)));
  if (word == "true" || word == "false") return word == "true" ? 1 : 0;
  if (int64_t whole = 0; absl::SimpleAtoi(word, &whole)) return whole;
  double value = 0;
  const bool decimal = word.find_first_not_of("0123456789+-.e") == std::string::npos;
  return decimal && absl::SimpleAtod(word, &value) && std::isfinite(value) ? Json(value) : Json();
}

// These four return false if they cannot read a field of that type.
bool SetNumber(sqlite3_context* call, const Json& field) {
  if (!field.is_number()) return false;
  const bool huge = field.is_number_unsigned() && field.get<uint64_t>() > INT64_MAX;
  field.is_number_float() || huge ? sqlite3_result_double(call, field.get<double>())
                                  : sqlite3_result_int64(call, field.get<int64_t>());
  return true;
}

bool SetString(sqlite3_context* call, const Json& field) {
  if (field.is_string())
    SetText(call, connectors::WithNulReplaced(field.get_ref<const std::string&>()));
  return field.is_string();
}

// Also a boolean, and a text that is wholly a decimal number or names a boolean.
bool SetAsNumber(sqlite3_context* call, const Json& field) {
  if (field.is_boolean()) return SetNumber(call, field.get<bool>() ? 1 : 0);
  if (!field.is_string()) return SetNumber(call, field);
  return SetNumber(call, NumberIn(field.get_ref<const std::string&>()));
}

// Also a number or a boolean. See JsonOptions::keeps_digits for a binary value.
bool SetAsString(sqlite3_context* call, const Json& field) {
  if (field.is_string() || field.is_structured()) return SetString(call, field);
  SetText(call, ExactJsonText(field));
  return true;
}

// As for 1.50, 12E4, -0 and integers beyond 64 bits.
bool HasLostDigits(const Json& field) {
  return field.is_number_float() || (field.type() == Json::value_t::number_integer && field == 0);
}

struct FieldReader {
  bool (*set)(sqlite3_context*, const Json&);
  const char* otherwise;
  bool converts;
  bool keeps_digits = false;
};
constexpr FieldReader kNumberReader = {
    SetNumber, "number() gives NULL; as_number() also reads quoted numbers and booleans", false};
constexpr FieldReader kTextReader = {
    SetString, "text() gives NULL; as_text() also reads numbers and booleans", false};
constexpr FieldReader kAsNumberReader = {SetAsNumber, "as_number() finds no number in it", true};
constexpr FieldReader kAsTextReader = {SetAsString, "as_text() gives NULL", true, true};

// The arguments are (), (path) or (json, path).
template <const FieldReader& kReader>
void FieldFunction(sqlite3_context* call, int count, sqlite3_value** arguments) {
  MessageTable& table = MessageTable::Of(call);
  absl::StatusOr<const Json*> found =
      count == 2 ? table.ParseArgument(TextOf(arguments[0])) : table.ParsePayload();
  if (!found.ok()) return SetError(call, found.status());
  const std::string_view path = count > 0 ? TextOf(arguments[count - 1]) : "$";
  if (path.empty() || !ChargeResult(call, path.size() / kParsedBytesPerStep)) return;
  Json plain;  // json_each() gives a string without its quotes
  if (kReader.converts && count == 2 && *found == nullptr &&
      sqlite3_value_type(arguments[0]) == SQLITE_TEXT) {
    plain = TextOf(arguments[0]);
    found = &plain;
  }
  found = FollowPath(*found, path);
  if (found.ok() && kReader.keeps_digits && *found != nullptr && HasLostDigits(**found))
    found = FollowPath(table.Spelled(/*of_argument=*/count == 2), path);
  if (!found.ok()) return SetError(call, found.status());
  const Json* const field = *found;
  if (field == nullptr || field->is_null()) {
    if (table.input().names_missing) FieldNotes::Add(ShownName(path), &table.notes().missing);
  } else if (!kReader.set(call, *field) && !table.input().message.payload.empty()) {
    const std::string name = count == 0 ? "the payload" : "the field '" + ShownName(path) + "'";
    FieldNotes::Add(
        absl::StrCat(name, " is a JSON ", field->type_name(), ", and ", kReader.otherwise),
        &table.notes().mistyped);
  }
}

// --- conversions ---

bool IsSqlNumber(sqlite3_value* value) {
  return sqlite3_value_type(value) == SQLITE_INTEGER || sqlite3_value_type(value) == SQLITE_FLOAT;
}

// Returns null if the value is no number, and has none.
Json NumberOfValue(sqlite3_value* value) {
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_INTEGER) return static_cast<int64_t>(sqlite3_value_int64(value));
  if (type == SQLITE_FLOAT) return sqlite3_value_double(value);
  return type == SQLITE_TEXT ? NumberIn(TextOf(value)) : Json();
}

void NoteNoNumber(sqlite3_context* call, sqlite3_value* name, const char* what) {
  MessageTable& table = MessageTable::Of(call);
  if (!table.input().message.payload.empty())
    FieldNotes::Add(ShownName(TextOf(name)) + what, &table.notes().mistyped);
}

// A whole number has no decimal point, so that 7 and 7.0 stay equal.
std::string TextOfNumber(const Json& number) {
  std::string text = JsonText(number);
  if (text.ends_with(".0")) text.resize(text.size() - 2);
  return text;
}

bool BeginsWithNumber(std::string_view text) {
  const size_t digit = text.find_first_not_of(" +-.");
  return digit != std::string_view::npos && absl::ascii_isdigit(text[digit]);
}

// The arguments are a value, its Conversion and its name.
void ConvertFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  sqlite3_value* const value = arguments[0];
  const auto conversion = static_cast<Conversion>(sqlite3_value_int(arguments[1]));
  if (conversion == Conversion::kText && IsSqlNumber(value))
    return SetText(call, TextOfNumber(NumberOfValue(value)));
  if (conversion == Conversion::kText || sqlite3_value_type(value) != SQLITE_TEXT)
    return sqlite3_result_value(call, value);
  if (SetNumber(call, NumberOfValue(value))) return;
  if (conversion == Conversion::kNumberIfAny ||
      (conversion == Conversion::kCast && BeginsWithNumber(TextOf(value))))
    return sqlite3_result_value(call, value);
  NoteNoNumber(call, arguments[2], " is a text without a number, and gives NULL");
}

// The arguments are two values, whether their order matters, and the name of the comparison.
// Returns a number that compares with 0 as the first value does with the second. Two texts are
// equal only if they are the same, because "007" and "7" can be two ids.
void CompareFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  const int types[] = {sqlite3_value_type(arguments[0]), sqlite3_value_type(arguments[1])};
  if (types[0] == SQLITE_NULL || types[1] == SQLITE_NULL) return;
  const bool ordered = sqlite3_value_int(arguments[2]) != 0;
  const bool has_number = IsSqlNumber(arguments[0]) || IsSqlNumber(arguments[1]);
  if (ordered || has_number) {
    const Json left = NumberOfValue(arguments[0]);
    const Json right = NumberOfValue(arguments[1]);
    if (left.is_number() && right.is_number())
      return sqlite3_result_int(call, left < right ? -1 : (left == right ? 0 : 1));
  }
  if (has_number && ordered)
    return NoteNoNumber(call, arguments[3], " compares a number with a text that has none");
  if (has_number) return sqlite3_result_int(call, 1);
  sqlite3_result_int(call, types[0] != types[1]
                               ? types[0] - types[1]
                               : BytesOfValue(arguments[0]).compare(BytesOfValue(arguments[1])));
}

// Returns the text of a JSON string, and any other value as it is.
void UnquoteFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  if (sqlite3_value_type(arguments[0]) == SQLITE_TEXT && TextOf(arguments[0]).starts_with('"')) {
    const std::string_view text = TextOf(arguments[0]);
    if (!ChargeResult(call, text.size() / kParsedBytesPerStep)) return;
    if (SetString(call, ReadJson(text).value_or(Json()))) return;
  }
  sqlite3_result_value(call, arguments[0]);
}

// Counts the elements of a JSON list, and the characters of anything else.
void LengthFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) return;
  const std::string_view text = TextOf(arguments[0]);
  if (WithoutBlanks(text).starts_with('[')) {
    const absl::StatusOr<const Json*> list = MessageTable::Of(call).ParseArgument(text);
    if (!list.ok()) return SetError(call, list.status());
    if (*list != nullptr) return sqlite3_result_int64(call, std::ssize(**list));
  }
  sqlite3_result_int64(call,
                       std::ranges::count_if(text, [](char c) { return (c & 0xC0) != 0x80; }));
}

constexpr auto kFieldFunctions = std::to_array<OwnFunction>({
    {"as_number", 0, FieldFunction<kAsNumberReader>},
    {"as_number", 1, FieldFunction<kAsNumberReader>},
    {"as_number", 2, FieldFunction<kAsNumberReader>},
    {"as_text", 0, FieldFunction<kAsTextReader>},
    {"as_text", 1, FieldFunction<kAsTextReader>},
    {"as_text", 2, FieldFunction<kAsTextReader>},
    {"number", 0, FieldFunction<kNumberReader>},
    {"number", 1, FieldFunction<kNumberReader>},
    {"number", 2, FieldFunction<kNumberReader>},
    {"text", 0, FieldFunction<kTextReader>},
    {"text", 1, FieldFunction<kTextReader>},
    {"text", 2, FieldFunction<kTextReader>},
    {"skein_convert", 3, ConvertFunction},
    {"skein_compare", 4, CompareFunction},
    {"skein_unquote", 1, UnquoteFunction},
    {"skein_length", 1, LengthFunction},
});

}  // namespace

std::span<const OwnFunction> FieldFunctions() {
  return kFieldFunctions;
}

bool IsNumericText(std::string_view text) {
  return NumberIn(text).is_number();
}

bool IsFieldPath(std::string_view path) {
  return FollowPath(nullptr, path).ok();
}

}  // namespace skein::rules

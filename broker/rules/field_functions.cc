#include "broker/rules/field_functions.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/json_reader.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/message_table.h"
#include "broker/rules/payload.h"
#include "broker/rules/portable_sql.h"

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

constexpr size_t kLongestNumber = 64;

// Returns nothing unless the text is wholly a decimal number.
std::optional<double> NumberIn(std::string_view text) {
  double value = 0;
  const bool decimal = text.size() <= kLongestNumber &&
                       text.find_first_not_of("0123456789+-.eE ") == std::string_view::npos;
  if (decimal && absl::SimpleAtod(AsAbsl(text), &value) && std::isfinite(value)) return value;
  return std::nullopt;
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
  const auto& text = field.get_ref<const std::string&>();
  if (text.size() > kLongestNumber) return false;
  const std::string word = absl::AsciiStrToLower(absl::StripAsciiWhitespace(text));
  if (word == "true" || word == "false") return SetNumber(call, word == "true" ? 1 : 0);
  if (int64_t whole = 0; absl::SimpleAtoi(word, &whole)) return SetNumber(call, whole);
  const std::optional<double> value = NumberIn(word);
  return value && SetNumber(call, *value);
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

// Returns null if the value fits its use.
const char* MisfitOf(sqlite3_value* value, FieldUse use) {
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_NULL || (type == SQLITE_TEXT) == (use == FieldUse::kComparedWithText))
    return nullptr;
  if (use == FieldUse::kComparedWithText)
    return " is a number, but is compared with a text; use as_text()";
  if (use == FieldUse::kComparedWithNumber)
    return " is a text, but is compared with a number; use as_number()";
  return NumberIn(TextOf(value)) ? nullptr : " is a text, but is used as a number; use as_number()";
}

// The arguments are a value, its FieldUse and its name. Returns the value.
void WatchFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const Budget::Waiver waiver;
  sqlite3_result_value(call, arguments[0]);
  const auto use = static_cast<FieldUse>(sqlite3_value_int(arguments[1]));
  if (const char* const misfit = MisfitOf(arguments[0], use))
    FieldNotes::Add(ShownName(TextOf(arguments[2])) + misfit,
                    &MessageTable::Of(call).notes().mistyped);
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
    {"skein_watch", 3, WatchFunction},
});

}  // namespace

std::span<const OwnFunction> FieldFunctions() {
  return kFieldFunctions;
}

bool IsFieldPath(std::string_view path) {
  return FollowPath(nullptr, path).ok();
}

}  // namespace skein::rules

#include "broker/rules/message_table.h"

#include <sqlite3.h>

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"
#include "broker/rules/budget.h"
#include "broker/rules/payload.h"
#include "broker/rules/portable_sql.h"
#include "broker/rules/sql_values.h"
#include "broker/rules/value_functions.h"

namespace skein::rules {
namespace {

using Json = nlohmann::json;

constexpr size_t kParsedBytesPerStep = 8;

constexpr const char* kSchema =
    "CREATE TABLE messages (id, time, time_ms, n, topic, retain, client_id, username, "
    "payload_size, content_type, response_topic, correlation_base64, user_properties, payload, "
    "payload_base64, payload_bytes)";
enum class Column : uint8_t {
  kId,
  kTime,
  kTimeMs,
  kN,
  kTopic,
  kRetain,
  kClientId,
  kUsername,
  kPayloadSize,
  kContentType,
  kResponseTopic,
  kCorrelationBase64,
  kUserProperties,
  kPayload,
  kPayloadBase64,
  kPayloadBytes,
};

void SetTextOrNull(sqlite3_context* result, std::string_view text) {
  if (!text.empty()) SetText(result, text);
}

void ReadPropertyColumn(Column column, std::string_view block, sqlite3_context* result) {
  if (block.empty() || !ChargeResult(result, block.size() / 2)) return;
  const mqtt::MessagePtr holder = mqtt::Message::Make({.properties = block});
  const mqtt::Properties properties = mqtt::PropertiesOf(*holder);
  if (column == Column::kContentType) return SetTextOrNull(result, properties.content_type);
  if (column == Column::kResponseTopic) return SetTextOrNull(result, properties.response_topic);
  if (column == Column::kCorrelationBase64)
    return SetTextOrNull(result, Base64(properties.correlation_data));
  Json pairs;
  for (std::string_view name, value; mqtt::NextUserProperty(&block, &name, &value);)
    pairs.push_back(Json::array({name, value}));
  if (pairs.empty()) return;
  SetText(result, JsonText(pairs));
  sqlite3_result_subtype(result, kJsonSubtype);
}

void ReadHeadColumn(Column column, const Input& input, sqlite3_context* result) {
  const mqtt::Message::Init& message = input.message;
  switch (column) {
    case Column::kId:
      return SetTextOrNull(result, input.id);
    case Column::kTime:
      return SetText(result, TimeText(message.received_at));
    case Column::kTimeMs:
      return sqlite3_result_int64(result, message.received_at);
    case Column::kN:
      return sqlite3_result_int(result, 1);
    case Column::kTopic:
      return SetText(result, message.topic);
    case Column::kRetain:
      return sqlite3_result_int(result, message.retain ? 1 : 0);
    case Column::kClientId:
      return SetTextOrNull(result, input.origin.client_id);
    case Column::kUsername:
      return SetTextOrNull(result, input.origin.user_name);
    case Column::kPayloadSize:
      return sqlite3_result_int64(result, std::ssize(message.payload));
    default:
      return ReadPropertyColumn(column, message.properties, result);
  }
}

// --- the functions; a result that is not set is NULL ---

MessageTable& TableOf(sqlite3_context* call) {
  return *static_cast<MessageTable*>(sqlite3_user_data(call));
}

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

void NoteOnce(std::string note, std::vector<std::string>* notes) {
  if (notes->size() < FieldNotes::kMost && std::ranges::count(*notes, note) == 0)
    notes->push_back(std::move(note));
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

// Also a number or a boolean, as JSON writes it.
bool SetAsString(sqlite3_context* call, const Json& field) {
  if (!field.is_number() && !field.is_boolean()) return SetString(call, field);
  SetText(call, JsonText(field));
  return true;
}

struct FieldReader {
  bool (*set)(sqlite3_context*, const Json&);
  const char* otherwise;
  bool converts;
};
constexpr FieldReader kNumberReader = {
    SetNumber, "number() gives NULL; as_number() also reads quoted numbers and booleans", false};
constexpr FieldReader kTextReader = {
    SetString, "text() gives NULL; as_text() also reads numbers and booleans", false};
constexpr FieldReader kAsNumberReader = {SetAsNumber, "as_number() finds no number in it", true};
constexpr FieldReader kAsTextReader = {SetAsString, "as_text() gives NULL", true};

// The arguments are (), (path) or (json, path).
template <const FieldReader& kReader>
void FieldFunction(sqlite3_context* call, int count, sqlite3_value** arguments) {
  MessageTable& table = TableOf(call);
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
  if (!found.ok()) return SetError(call, found.status());
  const Json* const field = *found;
  if (field == nullptr || field->is_null()) {
    if (table.input().names_missing) NoteOnce(ShownName(path), &table.notes().missing);
  } else if (!kReader.set(call, *field) && !table.input().message.payload.empty()) {
    const std::string name = count == 0 ? "the payload" : "the field '" + ShownName(path) + "'";
    NoteOnce(absl::StrCat(name, " is a JSON ", field->type_name(), ", and ", kReader.otherwise),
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
    NoteOnce(ShownName(TextOf(arguments[2])) + misfit, &TableOf(call).notes().mistyped);
}

void LevelFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const int64_t wanted = sqlite3_value_int64(arguments[0]);
  int64_t number = 0;
  for (routing::LevelIterator it(TableOf(call).input().message.topic); !it.done(); it.Next()) {
    if (++number == wanted) return SetText(call, it.level());
  }
}

void PropertyFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const std::string_view wanted = TextOf(arguments[0]);
  std::string_view block = TableOf(call).input().message.properties;
  for (std::string_view name, value;
       ChargeResult(call, 1) && mqtt::NextUserProperty(&block, &name, &value);) {
    if (name == wanted) return SetText(call, value);
  }
}

// SQLite 3.40 rounds 27.95 up, and 3.46 down.
void RoundFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) return;
  const double scale = std::pow(10.0, std::clamp(sqlite3_value_int(arguments[1]), 0, 15));
  const double value = sqlite3_value_double(arguments[0]);
  const double rounded = std::round(value * scale) / scale;
  sqlite3_result_double(call, std::isfinite(rounded) ? rounded : value);
}

// Charges the worst case of a search first. The arguments are pattern, text and LIKE's ESCAPE.
template <bool kGlob>
void MatchFunction(sqlite3_context* call, int count, sqlite3_value** arguments) {
  constexpr size_t kComparisonsPerStep = 32;
  if (sqlite3_value_type(arguments[1]) == SQLITE_NULL) return;
  const std::string pattern(TextOf(arguments[0]));
  const std::string text(TextOf(arguments[1]));
  const std::string escape(count == 3 ? TextOf(arguments[2]) : "");
  if (escape.size() > 1) return sqlite3_result_error(call, "ESCAPE takes one ASCII character", -1);
  if (!ChargeResult(call, text.size() * pattern.size() / kComparisonsPerStep)) return;
  const int difference = kGlob ? sqlite3_strglob(pattern.c_str(), text.c_str())
                               : sqlite3_strlike(pattern.c_str(), text.c_str(), escape[0]);
  sqlite3_result_int(call, difference == 0 ? 1 : 0);
}

constexpr OwnFunction kOwnFunctions[] = {{"as_number", 0, FieldFunction<kAsNumberReader>},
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
                                         {"level", 1, LevelFunction},
                                         {"property", 1, PropertyFunction},
                                         {"round", 2, RoundFunction},
                                         {"glob", 2, MatchFunction<true>},
                                         {"like", 2, MatchFunction<false>},
                                         {"like", 3, MatchFunction<false>}};

// --- a virtual table with one row ---

struct VirtualTable : sqlite3_vtab {
  MessageTable* owner;
};
struct Cursor : sqlite3_vtab_cursor {
  bool at_end;
};

constexpr sqlite3_module kOneRowModule = [] {
  sqlite3_module table{};
  table.xConnect = [](sqlite3* database, void* owner, int, const char* const*, sqlite3_vtab** made,
                      char**) {
    const int code = sqlite3_declare_vtab(database, kSchema);
    if (code == SQLITE_OK) *made = new VirtualTable{{}, static_cast<MessageTable*>(owner)};
    return code;
  };
  table.xDisconnect = [](sqlite3_vtab* made) {
    delete static_cast<VirtualTable*>(made);
    return SQLITE_OK;
  };
  table.xBestIndex = [](sqlite3_vtab*, sqlite3_index_info* plan) {
    plan->estimatedCost = 1;
    plan->estimatedRows = 1;
    return SQLITE_OK;
  };
  table.xOpen = [](sqlite3_vtab*, sqlite3_vtab_cursor** cursor) {
    *cursor = new Cursor{};
    return SQLITE_OK;
  };
  table.xClose = [](sqlite3_vtab_cursor* cursor) {
    delete static_cast<Cursor*>(cursor);
    return SQLITE_OK;
  };
  table.xFilter = [](sqlite3_vtab_cursor* cursor, int, const char*, int, sqlite3_value**) {
    static_cast<Cursor*>(cursor)->at_end = false;
    return SQLITE_OK;
  };
  table.xNext = [](sqlite3_vtab_cursor* cursor) {
    static_cast<Cursor*>(cursor)->at_end = true;
    return SQLITE_OK;
  };
  table.xEof = [](sqlite3_vtab_cursor* cursor) {
    return static_cast<Cursor*>(cursor)->at_end ? 1 : 0;
  };
  table.xRowid = [](sqlite3_vtab_cursor*, sqlite3_int64* id) {
    *id = 1;
    return SQLITE_OK;
  };
  table.xColumn = [](sqlite3_vtab_cursor* cursor, sqlite3_context* result, int column) {
    MessageTable& owner = *static_cast<VirtualTable*>(cursor->pVtab)->owner;
    if (const absl::Status read = owner.ReadColumn(column, result); !read.ok())
      SetError(result, read);
    return SQLITE_OK;
  };
  return table;
}();

}  // namespace

bool IsFieldPath(std::string_view path) {
  return FollowPath(nullptr, path).ok();
}

std::string WithPlainEscapes(std::string_view json) {
  const size_t escapes = std::ranges::count(json, '\\');
  if (escapes == 0) return std::string(json);
  Budget::Charge(escapes);
  return absl::StrReplaceAll(connectors::JsonForDatabase(json),
                             {{R"(\\)", R"(\\)"}, {R"(\/)", "/"}});
}

bool MessageTable::AddTo(sqlite3* database) {
  const auto add = [&](const OwnFunction& function) {
    return sqlite3_create_function(database, function.name, function.arguments, SQLITE_UTF8, this,
                                   function.call, nullptr, nullptr) == SQLITE_OK;
  };
  return std::ranges::all_of(kOwnFunctions, add) && std::ranges::all_of(ValueFunctions(), add) &&
         sqlite3_create_module(database, "messages", &kOneRowModule, this) == SQLITE_OK;
}

void MessageTable::SetInput(const Input* input) {
  input_ = input;
  if (input != nullptr) notes_ = {};
  payload_ = {};
  argument_ = {};
}

absl::Status MessageTable::CheckPayloadSize() const {
  const size_t size = input_->message.payload.size();
  if (size <= max_payload_bytes_) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat("the payload has ", size, " bytes; allowed: ", max_payload_bytes_));
}

absl::StatusOr<const Json*> MessageTable::ParsePayload() {
  if (payload_.json != nullptr) return payload_.json.get();
  RETURN_IF_ERROR(CheckPayloadSize());
  const std::string_view bytes = input_->message.payload;
  Budget::Charge(bytes.size() / kParsedBytesPerStep);
  const std::string_view text = connectors::PayloadText(bytes);
  absl::StatusOr<Json> json = ReadJson(text, {.subject = "the payload"});
  if (absl::IsOutOfRange(json.status())) return json.status();
  if (!json.ok()) {
    RETURN_IF_ERROR((connectors::Payload{bytes, text, false}.CheckObject()));
    if (!mqtt::IsUtf8(text)) return nullptr;
    json = Json(text);
  }
  payload_.json = std::make_shared<const Json>(*std::move(json));
  return payload_.json.get();
}

absl::StatusOr<const Json*> MessageTable::ParseArgument(std::string_view text) {
  if (text == argument_.text) return argument_.json.get();
  constexpr size_t kStepsToBegin = 8;
  if (!Budget::Charge(kStepsToBegin + (text.size() / kParsedBytesPerStep))) return nullptr;
  absl::StatusOr<Json> json =
      ReadJson(text, {.subject = "the argument", .max_bytes = max_payload_bytes_});
  if (absl::IsOutOfRange(json.status())) return json.status();
  argument_.text = text;
  argument_.json = json.ok() ? std::make_shared<const Json>(*std::move(json)) : nullptr;
  return argument_.json.get();
}

absl::Status MessageTable::ReadPayloadColumn(sqlite3_context* result) {
  ASSIGN_OR_RETURN(const Json* const json, ParsePayload());
  if (json == nullptr) return absl::OkStatus();
  std::string& text = payload_.text;
  if (text.empty()) {
    text = json->is_string() ? WithPlainEscapes(JsonText(*json))
                             : WithPlainEscapes(connectors::PayloadText(input_->message.payload));
  }
  SetText(result, text);
  sqlite3_result_subtype(result, kJsonSubtype);
  return absl::OkStatus();
}

absl::Status MessageTable::ReadColumn(int column, sqlite3_context* result) {
  const auto which = static_cast<Column>(column);
  if (which == Column::kPayload) return ReadPayloadColumn(result);
  if (which < Column::kPayload) {
    ReadHeadColumn(which, *input_, result);
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(CheckPayloadSize());
  const std::string_view bytes = input_->message.payload;
  if (!ChargeResult(result, bytes.size() / Budget::kBytesPerStep)) return absl::OkStatus();
  if (which == Column::kPayloadBytes) {
    sqlite3_result_blob64(result, bytes.empty() ? "" : bytes.data(), bytes.size(), SQLITE_STATIC);
  } else if (!mqtt::IsUtf8(bytes)) {
    SetText(result, Base64(bytes));
  }
  return absl::OkStatus();
}

}  // namespace skein::rules

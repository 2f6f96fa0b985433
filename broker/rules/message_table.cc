#include "broker/rules/message_table.h"

#include <sqlite3.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/base/base64.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/utf8.h"
#include "broker/routing/topic.h"
#include "broker/rules/budget.h"
#include "broker/rules/field_functions.h"
#include "broker/rules/formats/formats.h"
#include "broker/rules/letter_case.h"
#include "broker/rules/payload.h"
#include "broker/rules/sql_values.h"
#include "broker/rules/value_functions.h"

namespace skein::rules {
namespace {

using Json = nlohmann::json;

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

void LevelFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const int64_t wanted = sqlite3_value_int64(arguments[0]);
  int64_t number = 0;
  for (routing::LevelIterator it(MessageTable::Of(call).input().message.topic); !it.done();
       it.Next()) {
    if (++number == wanted) return SetText(call, it.level());
  }
}

void PropertyFunction(sqlite3_context* call, int /*count*/, sqlite3_value** arguments) {
  const std::string_view wanted = TextOf(arguments[0]);
  std::string_view block = MessageTable::Of(call).input().message.properties;
  for (std::string_view name, value;
       ChargeResult(call, 1) && mqtt::NextUserProperty(&block, &name, &value);) {
    if (name == wanted) return SetText(call, value);
  }
}

void PayloadFunction(sqlite3_context* call, int /*count*/, sqlite3_value** /*arguments*/) {
  const absl::Status read =
      MessageTable::Of(call).ReadColumn(static_cast<int>(Column::kPayloadBytes), call);
  if (!read.ok()) SetError(call, read);
}

// Charges the worst case of a search first. The arguments are pattern, text and LIKE's ESCAPE.
template <bool kGlob>
void MatchFunction(sqlite3_context* call, int count, sqlite3_value** arguments) {
  constexpr size_t kComparisonsPerStep = 32;
  if (sqlite3_value_type(arguments[1]) == SQLITE_NULL) return;
  std::string pattern(TextOf(arguments[0]));
  std::string text(TextOf(arguments[1]));
  const std::string escape(count == 3 ? TextOf(arguments[2]) : "");
  if (escape.size() > 1) return sqlite3_result_error(call, "ESCAPE takes one ASCII character", -1);
  if (!ChargeResult(call, text.size() * pattern.size() / kComparisonsPerStep)) return;
  if (!kGlob && !std::ranges::all_of(pattern, absl::ascii_isascii)) {  // SQLite knows only A to Z
    pattern = WithoutCase(pattern);
    text = WithoutCase(text);
  }
  const int difference = kGlob ? sqlite3_strglob(pattern.c_str(), text.c_str())
                               : sqlite3_strlike(pattern.c_str(), text.c_str(), escape[0]);
  sqlite3_result_int(call, difference == 0 ? 1 : 0);
}

constexpr OwnFunction kOwnFunctions[] = {
    {"level", 1, LevelFunction},           {"property", 1, PropertyFunction},
    {"skein_payload", 0, PayloadFunction}, {"glob", 2, MatchFunction<true>},
    {"like", 2, MatchFunction<false>},     {"like", 3, MatchFunction<false>}};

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

std::string WithPlainEscapes(std::string_view json) {
  const size_t escapes = std::ranges::count(json, '\\');
  if (escapes == 0) return std::string(json);
  Budget::Charge(escapes);
  return absl::StrReplaceAll(connectors::JsonForDatabase(json),
                             {{R"(\\)", R"(\\)"}, {R"(\/)", "/"}});
}

MessageTable& MessageTable::Of(sqlite3_context* call) {
  return *static_cast<MessageTable*>(sqlite3_user_data(call));
}

bool MessageTable::AddTo(sqlite3* database) {
  const auto add = [&](const OwnFunction& function) {
    return sqlite3_create_function(database, function.name, function.arguments, SQLITE_UTF8, this,
                                   function.call, nullptr, nullptr) == SQLITE_OK;
  };
  return std::ranges::all_of(kOwnFunctions, add) && std::ranges::all_of(FieldFunctions(), add) &&
         std::ranges::all_of(ValueFunctions(), add) &&
         sqlite3_create_module(database, "messages", &kOneRowModule, this) == SQLITE_OK;
}

void MessageTable::SetInput(const Input* input) {
  input_ = input;
  if (input != nullptr) {
    notes_ = {};
    failed_steps_ = 0;
  }
  payload_ = {};
  argument_ = {};
  decoded_ = {};
}

absl::Status MessageTable::CheckPayloadSize() const {
  const size_t size = input_->message.payload.size();
  if (size <= max_payload_bytes_) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat("the payload has ", size, " bytes; allowed: ", max_payload_bytes_));
}

absl::Status MessageTable::Decode() {
  const mqtt::Message::Init& message = input_->message;
  Decoded decoded = input_->format->Decode(message.topic, message.payload, max_payload_bytes_);
  // The parser is charged for the JSON. A fault keeps its reason, however much it has cost.
  const size_t unwritten = decoded.status.ok() ? decoded.cost - decoded.json.size() : 0;
  Budget::Charge((message.payload.size() + unwritten) / kParsedBytesPerStep);
  failed_steps_ = decoded.status.ok() ? 0 : decoded.cost / kParsedBytesPerStep;
  decoded_ = std::move(decoded.json);
  notes_.unknown = std::move(decoded.unknown);
  return decoded.status;
}

std::string_view MessageTable::PayloadAsText() const {
  return decoded_.empty() ? connectors::PayloadText(input_->message.payload) : decoded_;
}

absl::StatusOr<const Json*> MessageTable::ParsePayload() {
  if (payload_.json != nullptr) return payload_.json.get();
  RETURN_IF_ERROR(CheckPayloadSize());
  const std::string_view bytes = input_->message.payload;
  if (input_->format != nullptr) RETURN_IF_ERROR(Decode());
  Budget::Charge((input_->format != nullptr ? decoded_.size() : bytes.size()) /
                 kParsedBytesPerStep);
  const std::string_view text = PayloadAsText();
  absl::StatusOr<Json> json = ReadJson(text, {.subject = "the payload"});
  if (!json.ok() && input_->format == nullptr && decoded_.empty()) {
    decoded_ = connectors::RepairedJson(text).value_or("");
    if (!decoded_.empty()) json = ReadJson(decoded_, {.subject = "the payload"});
  }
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
  argument_.spelled = nullptr;
  argument_.json = json.ok() ? std::make_shared<const Json>(*std::move(json)) : nullptr;
  return argument_.json.get();
}

// Few statements need this, and the first parse has been charged.
const Json* MessageTable::Spelled(bool of_argument) {
  Parsed& parsed = of_argument ? argument_ : payload_;
  if (parsed.spelled == nullptr) {
    const std::string_view text = of_argument ? argument_.text : PayloadAsText();
    parsed.spelled =
        std::make_shared<const Json>(ReadJson(text, {.keeps_digits = true}).value_or(Json()));
  }
  return parsed.spelled.get();
}

absl::Status MessageTable::ReadPayloadColumn(sqlite3_context* result) {
  ASSIGN_OR_RETURN(const Json* const json, ParsePayload());
  if (json == nullptr) return absl::OkStatus();
  std::string& text = payload_.text;
  if (text.empty()) {
    text =
        json->is_string() ? WithPlainEscapes(JsonText(*json)) : WithPlainEscapes(PayloadAsText());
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

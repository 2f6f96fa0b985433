#include "broker/connectors/template.h"

#include <charconv>
#include <nlohmann/json.hpp>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"
#include "broker/rules/payload.h"

namespace skein::connectors {
namespace {

constexpr int kSaltBits = 20;  // of an id, behind its time

std::optional<std::string> LevelOf(std::string_view topic, size_t level) {
  routing::LevelIterator it(topic);
  for (; level > 1 && !it.done(); --level)
    it.Next();
  return it.done() ? std::nullopt : std::optional<std::string>(it.level());
}

// The place in the queue is the fraction of the millisecond, so messages have distinct times. The
// numbers of QoS 0, which has no such place, count down from 2^64.
int64_t NanosOf(const Delivery& delivery) {
  constexpr uint64_t kMillion = 1'000'000;
  const bool queued = delivery.sequence <= INT64_MAX;
  uint64_t place = queued ? delivery.sequence : kMillion / 2 - delivery.sequence;
  place += uint64_t{1'000} * delivery.row;  // the rows of one message differ, too
  return static_cast<int64_t>(static_cast<uint64_t>(delivery.message->received_at()) * kMillion +
                              place % kMillion);
}

// Whether a JSON text is inside a string after `text`.
bool EndsInJsonString(std::string_view text, bool in_string) {
  for (size_t i = 0; i < text.size(); i += text[i] == '\\' ? 2u : 1u)
    in_string ^= text[i] == '"';
  return in_string;
}

// If `*json` ends with the key of a member and `*next` has no value for it, removes the key and
// one comma.
void LeaveOutMember(std::string* json, std::string_view* next) {
  constexpr const char* kSpace = " \t\r\n";
  const size_t colon = json->find_last_not_of(kSpace);
  const size_t after = next->find_first_not_of(kSpace);
  if (colon == json->npos || (*json)[colon] != ':' || after == next->npos ||
      next->find_first_of(",}") != after)
    return;
  size_t before = 0;
  bool in_string = false;
  for (size_t i = 0; i < colon; i += (*json)[i] == '\\' ? 2u : 1u) {
    in_string ^= (*json)[i] == '"';
    if (!in_string && ((*json)[i] == ',' || (*json)[i] == '{')) before = i;
  }
  if (in_string) return;
  const bool first_member = (*json)[before] == '{';
  json->resize(first_member ? before + 1 : before);
  if (first_member && (*next)[after] == ',') next->remove_prefix(after + 1);
}

}  // namespace

// 44 bits of time, 20 of the salt, and the sequence counted from the salt.
std::string IdOf(const Delivery& delivery) {
  auto high = static_cast<uint64_t>(delivery.message->received_at());
  if (delivery.id_salt != 0) high = high << kSaltBits | delivery.id_salt >> (64 - kSaltBits);
  const uint64_t first = delivery.id_salt << kSaltBits >> 1;
  // The numbers of QoS 0 count down from 2^64; its ids rise, above those of the queue.
  const bool mirrored = delivery.id_salt != 0 && delivery.sequence > INT64_MAX;
  const uint64_t place = mirrored ? delivery.sequence ^ uint64_t { INT64_MAX } : delivery.sequence;
  std::string id =
      absl::StrCat(absl::Hex(high, absl::kZeroPad16), absl::Hex(first + place, absl::kZeroPad16));
  if (delivery.row > 0) absl::StrAppend(&id, "-", delivery.row);
  return id;
}

std::optional<TimeMs> TimeOfId(std::string_view id) {
  uint64_t high = 0;
  if (id.size() < 32 || std::from_chars(id.data(), &id[16], high, 16).ptr != &id[16])
    return std::nullopt;
  const bool salted = high >> (64 - kSaltBits) != 0;
  return static_cast<TimeMs>(salted ? high >> kSaltBits : high);
}

std::optional<std::string_view> UserProperty(const mqtt::Message& message, std::string_view name) {
  std::string_view block = message.properties();
  for (std::string_view key, value; mqtt::NextUserProperty(&block, &key, &value);) {
    if (key == name) return value;
  }
  return std::nullopt;
}

absl::StatusOr<const nlohmann::json*> Values::Find(const std::vector<std::string>& path) {
  if (tombstone_) return nullptr;
  if (json_ == nullptr) {
    const rules::Decoded* const decoded = delivery_.decoded.get();
    if (decoded != nullptr && !decoded->status.ok()) return decoded->status;
    const std::string_view text =
        decoded != nullptr ? decoded->json : PayloadText(delivery_.message->payload());
    const auto parse = [](std::string_view json) {
      return ReadJson(json,
                      {.subject = "the payload", .max_bytes = kMaxJsonBytes, .payload = true});
    };
    absl::StatusOr<nlohmann::json> read = parse(text);
    if (!read.ok() && text.size() <= kMaxJsonBytes) {
      if (const std::optional<std::string> repaired = RepairedJson(text)) read = parse(*repaired);
    }
    if (!read.ok()) return read.status();
    json_ = std::make_shared<nlohmann::json>(*std::move(read));
  }
  const nlohmann::json* at = json_.get();
  const bool by_index = absl::c_all_of(path.front(), absl::ascii_isdigit);
  if (!at->is_object() && !(by_index && at->is_array()))
    return absl::InvalidArgumentError(
        absl::StrCat("the payload is not a JSON ", by_index ? "array" : "object"));
  for (const std::string& step : path) {
    if (size_t index = 0; at->is_array() && absl::SimpleAtoi(step, &index) && index < at->size()) {
      at = &(*at)[index];
    } else if (at->contains(step)) {
      at = &(*at)[step];
    } else {
      return nullptr;
    }
  }
  return at;
}

absl::StatusOr<Template> Template::Parse(std::string_view text) {
  Template parsed;
  std::string_view rest = text;
  for (size_t at; (at = rest.find("${")) != rest.npos;) {
    const size_t column = text.size() - rest.size() + at + 1;
    std::string before(rest.substr(0, at));
    rest.remove_prefix(at + 2);
    absl::StatusOr<Placeholder> placeholder = Placeholder::Parse(&rest);
    if (!placeholder.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("column ", column, ": ", placeholder.status().message(),
                       "; there are, for example, ${topic}, ${topic[1]}, ${payload.a.b}, "
                       "${client_id}, ${username}, ${user.NAME:-default} or ${payload|json}"));
    }
    parsed.slots_.push_back({*std::move(placeholder), std::move(before)});
  }
  parsed.rest_ = rest;
  parsed.line_protocol_ = !parsed.IsJsonObject() && WholeLines(parsed.Sample()).ok();
  if (parsed.line_protocol_) parsed.MarkIntegerFields();
  return parsed;
}

void Template::MarkIntegerFields() {
  LinePlace place;
  for (size_t i = 0; i < slots_.size(); ++i) {
    Slot& slot = slots_[i];
    const std::string& after = i + 1 < slots_.size() ? slots_[i + 1].before : rest_;
    place.Pass(slot.before);
    slot.integer_field = slot.encoding == Encoding::kNumber && place.begins_field_value() &&
                         (after.starts_with('i') || after.starts_with('u'));
    place.Pass("0");
  }
}

bool Template::IsJsonObject() const {
  return !slots_.empty() && slots_.front().before.starts_with('{');
}

std::string Template::Sample() const {
  std::string text;
  for (const Slot& slot : slots_)
    text.append(slot.before).append(slot.encoding == Encoding::kLines ? "m v=0 0" : "0");
  return text + rest_;
}

std::optional<std::string> Template::TextOf(const Slot& slot, const Delivery& delivery) {
  const mqtt::Message& message = *delivery.message;
  const std::string_view name = slot.name;
  if (name == "payload")
    return std::string(slot.EncodesBytes() ? message.payload() : PayloadText(message.payload()));
  if (slot.level > 0) return LevelOf(message.topic(), slot.level);
  if (name == "topic") return std::string(message.topic());
  if (name == "user") return std::optional<std::string>(UserProperty(message, slot.path[0]));
  if (name == "id") return IdOf(delivery);
  if (name == "time") return TimeText(message.received_at());
  if (name == "time_ms") return std::to_string(message.received_at());
  if (name == "time_ns") return std::to_string(NanosOf(delivery));
  if (name == "qos") return std::to_string(static_cast<int>(message.qos()));
  if (name == "retain") return message.retain() ? "true" : "false";
  const mqtt::Properties properties = mqtt::PropertiesOf(message);
  const std::string_view value = name == "client_id"        ? message.origin().client_id
                                 : name == "username"       ? message.origin().user_name
                                 : name == "content_type"   ? properties.content_type
                                 : name == "response_topic" ? properties.response_topic
                                                            : properties.correlation_data;
  return value.empty() ? std::nullopt : std::optional<std::string>(value);
}

absl::StatusOr<std::string> Template::Fill(const Slot& slot, Values* values) {
  std::optional<std::string> text;
  if (slot.name != "payload" || slot.path.empty()) {
    text = TextOf(slot, values->delivery());
  } else if (const auto found = values->Find(slot.path); !found.ok()) {
    // The default would be an invented value: the payload may well contain the real one.
    return absl::NotFoundError(
        absl::StrCat("the message has no ${", slot.text, "}: ", found.status().message()));
  } else if (const nlohmann::json* const json = *found) {
    if (slot.encoding == Encoding::kJson) return ExactJsonText(*json);
    if (!json->is_null())
      text = json->is_string() ? json->get<std::string>() : ExactJsonText(*json);
    if (json->is_string() && !slot.EncodesBytes()) text = WithNulReplaced(*text);
  }
  // Line protocol has no empty tags.
  if (!text || (text->empty() && slot.encoding == Encoding::kTag)) {
    if (slot.fallback) return *slot.fallback;
    return absl::NotFoundError("the message has no ${" + slot.text + "}");
  }
  absl::StatusOr<std::string> encoded =
      slot.integer_field ? LineInteger(*text) : slot.Encode(*std::move(text));
  if (!encoded.ok())
    return absl::InvalidArgumentError(
        absl::StrCat("${", slot.text, "} ", encoded.status().message()));
  if (slot.encoding != Encoding::kLines) return encoded;
  return WithTimestamps(*encoded, std::to_string(NanosOf(values->delivery())));
}

absl::StatusOr<std::string> Template::Render(Values* values) const {
  std::string text;
  bool absent = false;  // the value of the previous slot
  const auto append_literal = [&](std::string_view literal) {
    if (absent && IsJsonObject()) LeaveOutMember(&text, &literal);
    text.append(literal);
  };
  for (const Slot& slot : slots_) {
    const absl::StatusOr<std::string> value = Fill(slot, values);
    if (!value.ok()) return value.status();
    append_literal(slot.before);
    text.append(*value);
    absent = value->empty() && slot.fallback.has_value();
  }
  append_literal(rest_);
  return text;
}

absl::StatusOr<std::string> Template::RenderLines(Values* values) const {
  if (!line_protocol_) return Render(values);
  std::string text;
  const Slot* absent = nullptr;
  for (const Slot& slot : slots_) {
    const absl::StatusOr<std::string> value = Fill(slot, values);
    if (!value.ok()) return value.status();
    text.append(slot.before).append(*value);
    if (!value->empty() || !slot.fallback) continue;
    text += kAbsentValue;
    absent = &slot;
  }
  text += rest_;
  if (absent == nullptr) return text;
  text = WithoutAbsentValues(text);
  if (!text.empty()) return text;
  return absl::NotFoundError("the message has no ${" + absent->text +
                             "} and no other field of the line");
}

bool Template::names_origin() const {
  return absl::c_any_of(
      slots_, [](const Slot& slot) { return slot.name == "client_id" || slot.name == "username"; });
}

bool Template::reads_fields() const {
  return absl::c_any_of(
      slots_, [](const Slot& slot) { return slot.name == "payload" && !slot.path.empty(); });
}

const char* Template::ObjectionInLine(const Slot& slot, const LinePlace& place) {
  if (place.escaped()) return "must not follow a backslash";
  switch (slot.encoding) {
    case Encoding::kNone:
      if (!slot.ComesFromClient()) return nullptr;
      return "comes from a client and needs an encoding: |tag, |number, |quoted, |bool or |hex; "
             "or |lines, if devices may write any line protocol";
    case Encoding::kJson:
    case Encoding::kBase64:
      return "needs an encoding of line protocol: |tag, |number, |quoted, |bool or |hex";
    case Encoding::kTag:
      return place.takes_name() ? nullptr : "is no name or tag here: use |number, |quoted or |bool";
    case Encoding::kQuoted:
      if (place.begins_field_value()) return nullptr;
      return "with |quoted has to follow the '=' of a field, without quotes of its own";
    case Encoding::kHex:
    case Encoding::kNumber:
    case Encoding::kBool:
    case Encoding::kLines:
      break;
  }
  return nullptr;
}

const char* Template::ObjectionInJson(const Slot& slot, bool in_quotes) {
  if (slot.encoding == Encoding::kJson)
    return in_quotes ? "with |json writes its quotes itself: remove those around it" : nullptr;
  const bool plain = slot.encoding == Encoding::kNone
                         ? !slot.ComesFromClient()
                         : slot.encoding != Encoding::kTag && slot.encoding != Encoding::kQuoted;
  return plain ? nullptr : "comes from a client and needs an encoding: |json, |number or |base64";
}

absl::Status Template::CheckForLines() const {
  const bool json = IsJsonObject();
  const bool one_value = slots_.size() == 1 && slots_.front().before.empty() &&
                         absl::StripAsciiWhitespace(rest_).empty();
  LinePlace place;
  bool in_quotes = false;
  for (const Slot& slot : slots_) {
    place.Pass(slot.before);
    in_quotes = EndsInJsonString(slot.before, in_quotes);
    const char* objection = json ? ObjectionInJson(slot, in_quotes) : ObjectionInLine(slot, place);
    if (slot.encoding == Encoding::kLines && !one_value)
      objection = "with |lines has to be the whole template";
    if (objection != nullptr)
      return absl::InvalidArgumentError(
          absl::StrCat("with format: lines, ${", slot.text, "} ", objection));
    place.Pass("0");
  }
  return absl::OkStatus();
}

std::vector<std::string> Template::WarningsForLines() const {
  std::vector<std::string> warnings;
  if (!line_protocol_) return warnings;
  if (!HasTimestamps(Sample()))
    warnings.emplace_back(
        "a line has no timestamp, so InfluxDB keeps only one point of each series in a request; "
        "end the line with ${time_ns}");
  for (const Slot& slot : slots_) {
    const bool typed = slot.encoding == Encoding::kNumber || slot.encoding == Encoding::kBool;
    if (!typed || slot.fallback.value_or("").empty()) continue;
    if (const absl::Status fits = slot.Encode(*slot.fallback).status(); !fits.ok())
      warnings.push_back(absl::StrCat("the default of ${", slot.text, "} ", fits.message(),
                                      "; an empty default leaves the field out"));
  }
  return warnings;
}

}  // namespace skein::connectors

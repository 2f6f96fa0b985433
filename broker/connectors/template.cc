#include "broker/connectors/template.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/algorithm/container.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/base/base64.h"
#include "broker/base/json_text.h"
#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"

namespace skein::connectors {
namespace {

// No client chooses what these are made of.
constexpr std::string_view kBrokersValues[] = {"id", "time", "time_ms", "time_ns", "qos", "retain"};
constexpr std::string_view kClientsValues[] = {
    "topic", "payload", "content_type", "response_topic", "correlation", "client_id", "username"};
// By Template::Encoding.
constexpr std::string_view kEncodings[] = {"",    "json",   "base64", "hex",
                                           "tag", "quoted", "number", "bool"};
constexpr std::string_view kKafkaValues[] = {"key", "partition", "offset"};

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
  const uint64_t place = queued ? delivery.sequence : kMillion / 2 - delivery.sequence;
  return static_cast<int64_t>(static_cast<uint64_t>(delivery.message->received_at()) * kMillion +
                              place % kMillion);
}

// Whether a JSON text is inside a string after `text`.
bool EndsInJsonString(std::string_view text, bool in_string) {
  for (size_t i = 0; i < text.size(); i += text[i] == '\\' ? 2u : 1u)
    in_string ^= text[i] == '"';
  return in_string;
}

}  // namespace

// 44 bits of time, 20 of the salt, and the sequence counted from the salt.
std::string IdOf(const Delivery& delivery) {
  constexpr int kSaltBits = 20;
  auto high = static_cast<uint64_t>(delivery.message->received_at());
  if (delivery.id_salt != 0) high = high << kSaltBits | delivery.id_salt >> (64 - kSaltBits);
  const uint64_t first = delivery.id_salt << kSaltBits >> 1;
  // The numbers of QoS 0 count down from 2^64; its ids rise, above those of the queue.
  const bool mirrored = delivery.id_salt != 0 && delivery.sequence > INT64_MAX;
  const uint64_t place = mirrored ? delivery.sequence ^ uint64_t { INT64_MAX } : delivery.sequence;
  return absl::StrCat(absl::Hex(high, absl::kZeroPad16),
                      absl::Hex(first + place, absl::kZeroPad16));
}

std::optional<std::string_view> UserProperty(const mqtt::Message& message, std::string_view name) {
  std::string_view block = message.properties();
  for (std::string_view key, value; mqtt::NextUserProperty(&block, &key, &value);) {
    if (key == name) return value;
  }
  return std::nullopt;
}

std::string JsonString(std::string_view text) {
  if (absl::c_all_of(text, [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }))
    return '"' + std::string(text) + '"';
  return JsonText(nlohmann::json(text));
}

const nlohmann::json* Values::Find(const std::vector<std::string>& path) {
  if (json_ == nullptr) {
    absl::StatusOr<nlohmann::json> read =
        ReadJson(delivery_.message->payload(),
                 {.subject = "the payload", .max_bytes = kMaxJsonBytes, .payload = true});
    if (absl::IsOutOfRange(read.status())) limit_ = std::string(read.status().message());
    json_ = std::make_shared<nlohmann::json>(std::move(read).value_or(nlohmann::json()));
  }
  const nlohmann::json* at = json_.get();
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

bool Template::ParseSlot(std::string_view text, Slot* slot) {
  if (const size_t bar = text.rfind('|'); bar != text.npos) {
    const auto* const found = absl::c_find(kEncodings, text.substr(bar + 1));
    if (found == std::end(kEncodings)) return false;
    slot->encoding = static_cast<Encoding>(found - kEncodings);
    text = text.substr(0, bar);
  }
  if (const size_t dash = text.find(":-"); dash != text.npos) {
    slot->fallback = text.substr(dash + 2);
    text = text.substr(0, dash);
  }
  slot->text = text;
  slot->name = text.substr(0, text.find_first_of(".["));
  const std::string rest(text.substr(slot->name.size()));
  if (rest.empty() && absl::c_linear_search(kKafkaValues, text)) {
    slot->path = {"kafka." + std::exchange(slot->name, "user")};
    return true;
  }
  if (rest.empty())
    return absl::c_linear_search(kBrokersValues, text) ||
           absl::c_linear_search(kClientsValues, text);
  if (slot->name == "user") {
    slot->path = {rest.substr(1)};
    return rest[0] == '.' && rest.size() > 1;
  }
  slot->path = absl::StrSplit(rest, absl::ByAnyChar(".[]"), absl::SkipEmpty());
  if (slot->name == "payload") return !slot->path.empty();
  return slot->name == "topic" && slot->path.size() == 1 &&
         absl::SimpleAtoi(slot->path[0], &slot->level) && slot->level > 0;
}

absl::StatusOr<Template> Template::Parse(std::string_view text) {
  Template parsed;
  size_t done = 0;
  for (size_t at; (at = text.find("${", done)) != text.npos;) {
    const size_t end = text.find('}', at);
    Slot& slot = parsed.slots_.emplace_back();
    slot.before = text.substr(done, at - done);
    if (end == text.npos || !ParseSlot(text.substr(at + 2, end - at - 2), &slot)) {
      const std::string cause =
          end == text.npos
              ? "'${' is not closed"
              : "unknown variable '" + std::string(text.substr(at + 2, end - at - 2)) + "'";
      return absl::InvalidArgumentError(
          absl::StrCat("column ", at + 1, ": ", cause,
                       "; there are, for example, ${topic}, ${topic[1]}, ${payload.a.b}, "
                       "${client_id}, ${username}, ${user.NAME:-default} or ${payload|json}"));
    }
    done = end + 1;
  }
  parsed.rest_ = text.substr(done);
  return parsed;
}

std::optional<std::string> Template::TextOf(const Slot& slot, const Delivery& delivery) {
  const mqtt::Message& message = *delivery.message;
  const std::string_view name = slot.name;
  if (name == "payload") return std::string(message.payload());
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

absl::StatusOr<std::string> Template::Encode(const Slot& slot, std::string text) {
  switch (slot.encoding) {
    case Encoding::kJson:
      return JsonString(text);
    case Encoding::kBase64:
      return Base64(text);
    case Encoding::kHex:
      return absl::BytesToHexString(text);
    case Encoding::kTag:
      return LineTag(text);
    case Encoding::kQuoted:
      return LineString(text);
    case Encoding::kNumber:
      return LineNumber(text);
    case Encoding::kBool:
      return LineBool(text);
    case Encoding::kNone:
      break;
  }
  return text;
}

absl::StatusOr<std::string> Template::Fill(const Slot& slot, Values* values) {
  std::optional<std::string> text;
  if (slot.name != "payload" || slot.path.empty()) {
    text = TextOf(slot, values->delivery());
  } else if (const nlohmann::json* const json = values->Find(slot.path)) {
    if (slot.encoding == Encoding::kJson) return json->dump();
    if (!json->is_null()) text = json->is_string() ? json->get<std::string>() : json->dump();
  }
  // Line protocol has no empty tags.
  if (!text || (text->empty() && slot.encoding == Encoding::kTag)) {
    if (slot.fallback) return *slot.fallback;
    const bool at_limit = slot.name == "payload" && !values->limit().empty();
    return absl::NotFoundError("the message has no ${" + slot.text + "}" +
                               (at_limit ? ": " + values->limit() : ""));
  }
  absl::StatusOr<std::string> encoded = Encode(slot, *std::move(text));
  if (encoded.ok()) return encoded;
  return absl::InvalidArgumentError(
      absl::StrCat("${", slot.text, "} ", encoded.status().message()));
}

absl::StatusOr<std::string> Template::Render(Values* values) const {
  std::string text;
  for (const Slot& slot : slots_) {
    const absl::StatusOr<std::string> value = Fill(slot, values);
    if (!value.ok()) return value.status();
    text.append(slot.before).append(*value);
  }
  return text += rest_;
}

bool Template::names_origin() const {
  return absl::c_any_of(
      slots_, [](const Slot& slot) { return slot.name == "client_id" || slot.name == "username"; });
}

const char* Template::ObjectionInLine(const Slot& slot, const LinePlace& place) {
  if (place.escaped()) return "must not follow a backslash";
  switch (slot.encoding) {
    case Encoding::kNone:
      if (absl::c_linear_search(kBrokersValues, slot.name)) return nullptr;
      return "comes from a client and needs an encoding: |tag, |number, |quoted, |bool or |hex";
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
      break;
  }
  return nullptr;
}

const char* Template::ObjectionInJson(const Slot& slot, bool in_quotes) {
  if (slot.encoding == Encoding::kJson)
    return in_quotes ? "with |json writes its quotes itself: remove those around it" : nullptr;
  const bool plain = slot.encoding == Encoding::kNone
                         ? absl::c_linear_search(kBrokersValues, slot.name)
                         : slot.encoding != Encoding::kTag && slot.encoding != Encoding::kQuoted;
  return plain ? nullptr : "comes from a client and needs an encoding: |json, |number or |base64";
}

absl::Status Template::CheckForLines() const {
  const bool json = !slots_.empty() && slots_.front().before.starts_with('{');
  LinePlace place;
  bool in_quotes = false;
  for (const Slot& slot : slots_) {
    place.Pass(slot.before);
    in_quotes = EndsInJsonString(slot.before, in_quotes);
    const char* const objection =
        json ? ObjectionInJson(slot, in_quotes) : ObjectionInLine(slot, place);
    if (objection != nullptr)
      return absl::InvalidArgumentError(
          absl::StrCat("with format: lines, ${", slot.text, "} ", objection));
    place.Pass("0");
  }
  return absl::OkStatus();
}

}  // namespace skein::connectors

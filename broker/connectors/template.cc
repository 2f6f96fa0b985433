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

constexpr std::string_view kPlainValues[] = {
    "topic", "payload", "id",           "time",           "time_ms",
    "qos",   "retain",  "content_type", "response_topic", "correlation"};
constexpr std::string_view kKafkaValues[] = {"key", "partition", "offset"};

bool IsShallow(std::string_view json) {
  int depth = 0;
  bool quoted = false;
  for (size_t i = 0; i < json.size() && depth <= kMaxJsonDepth; ++i) {
    const char c = json[i];
    if (c == '\\') ++i;
    if (c == '"') quoted = !quoted;
    if (!quoted) depth += (c == '[' || c == '{') - (c == ']' || c == '}');
  }
  return depth <= kMaxJsonDepth;
}

std::optional<std::string> LevelOf(std::string_view topic, size_t level) {
  routing::LevelIterator it(topic);
  for (; level > 1 && !it.done(); --level)
    it.Next();
  return it.done() ? std::nullopt : std::optional<std::string>(it.level());
}

}  // namespace

std::string IdOf(const Delivery& delivery) {
  return absl::StrCat(absl::Hex(delivery.message->received_at(), absl::kZeroPad16),
                      absl::Hex(delivery.sequence, absl::kZeroPad16));
}

std::optional<std::string_view> UserProperty(const mqtt::Message& message, std::string_view name) {
  std::string_view block = message.properties();
  for (std::string_view key, value; mqtt::NextUserProperty(&block, &key, &value);) {
    if (key == name) return value;
  }
  return std::nullopt;
}

// The parser skips a byte order mark, and takes U+0000 for the end.
bool IsJson(std::string_view text) {
  return !text.starts_with('\xEF') && text.find('\0') == text.npos && IsShallow(text) &&
         nlohmann::json::accept(text);
}

std::string JsonString(std::string_view text) {
  if (absl::c_all_of(text, [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; }))
    return '"' + std::string(text) + '"';
  return JsonText(nlohmann::json(text));
}

const nlohmann::json* Values::Find(const std::vector<std::string>& path) {
  if (json_ == nullptr) {
    const std::string_view payload = delivery_.message->payload();
    json_ = std::make_shared<nlohmann::json>();
    if (payload.size() <= kMaxJsonBytes && IsShallow(payload))
      *json_ = nlohmann::json::parse(payload, nullptr, false);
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
    constexpr std::string_view kEncodings[] = {"", "json", "base64", "hex"};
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
  if (rest.empty()) return absl::c_linear_search(kPlainValues, text);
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
                       "${user.NAME:-default} or ${payload|json}"));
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
  if (name == "qos") return std::to_string(static_cast<int>(message.qos()));
  if (name == "retain") return message.retain() ? "true" : "false";
  const mqtt::Properties properties = mqtt::PropertiesOf(message);
  const std::string_view value = name == "content_type"     ? properties.content_type
                                 : name == "response_topic" ? properties.response_topic
                                                            : properties.correlation_data;
  return value.empty() ? std::nullopt : std::optional<std::string>(value);
}

std::optional<std::string> Template::Fill(const Slot& slot, Values* values) {
  std::optional<std::string> text;
  if (slot.name != "payload" || slot.path.empty()) {
    text = TextOf(slot, values->delivery());
  } else if (const nlohmann::json* const json = values->Find(slot.path)) {
    if (slot.encoding == Encoding::kJson) return json->dump();
    if (!json->is_null()) text = json->is_string() ? json->get<std::string>() : json->dump();
  }
  if (!text) return slot.fallback;
  switch (slot.encoding) {
    case Encoding::kJson:
      return JsonString(*text);
    case Encoding::kBase64:
      return Base64(*text);
    case Encoding::kHex:
      return absl::BytesToHexString(*text);
    case Encoding::kNone:
      break;
  }
  return text;
}

absl::StatusOr<std::string> Template::Render(Values* values) const {
  std::string text;
  for (const Slot& slot : slots_) {
    const std::optional<std::string> value = Fill(slot, values);
    if (!value) return absl::NotFoundError("the message has no ${" + slot.text + "}");
    text.append(slot.before).append(*value);
  }
  return text += rest_;
}

}  // namespace skein::connectors

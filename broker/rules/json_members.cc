#include "broker/rules/json_members.h"

#include <nlohmann/json.hpp>

#include "broker/base/json_reader.h"
#include "broker/rules/payload.h"

namespace skein::rules {

// A payload that its format cannot decode may be JSON.
void JsonMembers::Parse(const TopicFormat& format) {
  texts_.emplace();
  Decoded decoded;
  if (const Format* const found = format.formats.OfTopic(format.topic))
    decoded = found->Decode(format.topic, payload_, kMaxBytes);
  parsed_bytes_ = payload_.size() + decoded.cost;
  auto json = ReadJson(decoded.json.empty() ? payload_ : decoded.json, {.payload = true});
  if (!json.ok() && decoded.json.empty()) {
    if (const auto repaired = connectors::RepairedJson(payload_))
      json = ReadJson(*repaired, {.payload = true});
  }
  if (!json.ok() || !json->is_object()) return;
  for (const auto& [key, value] : json->items()) {
    if (!value.is_null()) texts_->emplace(key, ExactJsonText(value));
  }
}

std::string_view JsonMembers::TextOf(const std::string& name, const TopicFormat& format) {
  if (!texts_) Parse(format);
  const auto found = texts_->find(name);
  return found == texts_->end() ? std::string_view() : found->second;
}

}  // namespace skein::rules

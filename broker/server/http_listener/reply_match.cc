#include "broker/server/http_listener/reply_match.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "broker/base/json_reader.h"
#include "broker/rules/payload.h"

namespace skein::http {
namespace {

std::string_view MatchedMember(JsonMembers* payload, const std::string& field,
                               const TopicFormat& format) {
  return payload->payload_bytes() <= ReplyMatch::kMaxBytes ? payload->TextOf(field, format) : "";
}

}  // namespace

// A payload that its format cannot decode may be JSON.
void JsonMembers::Parse(const TopicFormat& format) {
  texts_.emplace();
  rules::Decoded decoded;
  if (const rules::Format* const found = format.formats.OfTopic(format.topic))
    decoded = found->Decode(format.topic, payload_, ReplyMatch::kMaxBytes);
  if (decoded.json.empty()) decoded.json = connectors::RepairedJson(payload_).value_or("");
  parsed_bytes_ = payload_.size() + decoded.cost;
  const auto json = ReadJson(decoded.json.empty() ? payload_ : decoded.json, {.payload = true});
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

absl::StatusOr<ReplyMatch> ReplyMatch::Of(std::string_view id, std::string_view field,
                                          JsonMembers* request, const TopicFormat& of_request,
                                          TopicFormat of_reply) {
  ReplyMatch match;
  match.id_ = id;
  match.field_ = field;
  if (field.empty() || field == kAny) return match;
  match.of_reply_ = std::move(of_reply);
  match.value_ = MatchedMember(request, match.field_, of_request);
  if (!match.value_.empty()) return match;
  return absl::InvalidArgumentError(
      "match: the request lacks the field '" + match.field_ +
      "'; it must be a JSON object or have its topic's format, and have at most 64 KiB");
}

bool ReplyMatch::Accepts(std::string_view correlation, JsonMembers* payload) const {
  if (!correlation.empty() || field_.empty()) return correlation == id_;
  return field_ == kAny || MatchedMember(payload, field_, of_reply_) == value_;
}

}  // namespace skein::http

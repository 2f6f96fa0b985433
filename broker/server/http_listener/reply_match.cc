#include "broker/server/http_listener/reply_match.h"

#include <nlohmann/json.hpp>

#include "broker/base/json_reader.h"

namespace skein::http {
namespace {

std::string_view MatchedMember(JsonMembers* payload, const std::string& field) {
  return payload->payload_bytes() <= ReplyMatch::kMaxBytes ? payload->TextOf(field) : "";
}

}  // namespace

std::string_view JsonMembers::TextOf(const std::string& name) {
  if (!texts_) {
    texts_.emplace();
    const auto json = ReadJson(payload_, {.payload = true});
    if (!json.ok() || !json->is_object()) return {};
    for (const auto& [key, value] : json->items()) {
      if (!value.is_null()) texts_->emplace(key, ExactJsonText(value));
    }
  }
  const auto found = texts_->find(name);
  return found == texts_->end() ? std::string_view() : found->second;
}

absl::StatusOr<ReplyMatch> ReplyMatch::Of(std::string_view id, std::string_view field,
                                          std::string_view request) {
  ReplyMatch match;
  match.id_ = id;
  match.field_ = field;
  if (field.empty() || field == kAny) return match;
  JsonMembers members(request);
  match.value_ = MatchedMember(&members, match.field_);
  if (!match.value_.empty()) return match;
  return absl::InvalidArgumentError("match: the request is no JSON object of at most 64 KiB with " +
                                    ("the field '" + match.field_ + "'"));
}

bool ReplyMatch::Accepts(std::string_view correlation, JsonMembers* payload) const {
  if (!correlation.empty() || field_.empty()) return correlation == id_;
  return field_ == kAny || MatchedMember(payload, field_) == value_;
}

}  // namespace skein::http

#include "broker/server/http_listener/reply_match.h"

#include <utility>

namespace skein::http {
namespace {

std::string_view MatchedMember(JsonMembers* payload, const std::string& field,
                               const TopicFormat& format) {
  return payload->too_large() ? "" : payload->TextOf(field, format);
}

}  // namespace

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

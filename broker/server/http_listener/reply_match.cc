#include "broker/server/http_listener/reply_match.h"

#include <nlohmann/json.hpp>

#include "broker/base/json_reader.h"

namespace skein::http {
namespace {

// Returns an empty text if the payload has no such member, or if that is null.
std::string MatchedMember(std::string_view payload, const std::string& field) {
  const auto json = ReadJson(payload, {.max_bytes = ReplyMatch::kMaxBytes, .payload = true});
  if (!json.ok() || !json->is_object()) return {};
  const auto found = json->find(field);
  return found == json->end() || found->is_null() ? "" : ExactJsonText(*found);
}

}  // namespace

absl::StatusOr<ReplyMatch> ReplyMatch::Of(std::string_view id, std::string_view field,
                                          std::string_view request) {
  ReplyMatch match;
  match.id_ = id;
  match.field_ = field;
  if (field.empty() || field == kAny) return match;
  match.value_ = MatchedMember(request, match.field_);
  if (!match.value_.empty()) return match;
  return absl::InvalidArgumentError("match: the request is no JSON object of at most 64 KiB with " +
                                    ("the field '" + match.field_ + "'"));
}

bool ReplyMatch::Accepts(std::string_view correlation, std::string_view payload) const {
  if (!correlation.empty() || field_.empty()) return correlation == id_;
  return field_ == kAny || MatchedMember(payload, field_) == value_;
}

}  // namespace skein::http

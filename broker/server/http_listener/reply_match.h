// Decides whether a message is the reply to a request.
//
// Purpose: one rule for the http:// listener and `skeinmqctl request`. Correlation Data decides. A
// reply without any, as from MQTT 3, is matched by a field of its JSON, or of what its topic's
// format decodes. Thread: pure. Limits: kMaxBytes of a payload are searched for that field.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "broker/rules/json_members.h"

namespace skein::http {

using rules::JsonMembers;
using rules::TopicFormat;

class ReplyMatch {
 public:
  static constexpr size_t kMaxBytes = JsonMembers::kMaxBytes;
  static constexpr std::string_view kAny = "any";

  // field: a member of the request's JSON object, kAny, or empty if only Correlation Data counts.
  static absl::StatusOr<ReplyMatch> Of(std::string_view id, std::string_view field,
                                       JsonMembers* request, const TopicFormat& of_request = {},
                                       TopicFormat of_reply = {});

  bool Accepts(std::string_view correlation, JsonMembers* payload) const;
  // What a reply without Correlation Data must have. The value is empty with kAny.
  const std::string& field() const { return field_; }
  const std::string& value() const { return value_; }
  size_t bytes() const { return field_.size() + value_.size() + of_reply_.topic.size(); }

 private:
  std::string id_;
  std::string field_;
  std::string value_;  // of the field in the request, as JSON
  TopicFormat of_reply_;
};

}  // namespace skein::http

// Decides whether a message is the reply to a request.
//
// Purpose: one rule for the http:// listener and `skeinmqctl request`. Correlation Data decides. A
// reply without any, as from MQTT 3, is matched by a JSON field. Thread: pure. Limits: kMaxBytes of
// a payload are searched for that field.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::http {

// The members of a payload that is a JSON object. It is parsed once, at the first question.
class JsonMembers {
 public:
  // `payload` outlives the object.
  explicit JsonMembers(std::string_view payload) : payload_(payload) {}

  // Returns the member as JSON, or an empty text if it is missing or null.
  std::string_view TextOf(const std::string& name);
  size_t payload_bytes() const { return payload_.size(); }
  bool parsed() const { return texts_.has_value(); }

 private:
  std::string_view payload_;
  std::optional<std::map<std::string, std::string>> texts_;
};

class ReplyMatch {
 public:
  static constexpr size_t kMaxBytes = 64 << 10;
  static constexpr std::string_view kAny = "any";

  // field: a member of the request's JSON object, kAny, or empty if only Correlation Data counts.
  static absl::StatusOr<ReplyMatch> Of(std::string_view id, std::string_view field,
                                       std::string_view request);

  bool Accepts(std::string_view correlation, JsonMembers* payload) const;
  size_t bytes() const { return field_.size() + value_.size(); }

 private:
  std::string id_;
  std::string field_;
  std::string value_;  // of the field in the request, as JSON
};

}  // namespace skein::http

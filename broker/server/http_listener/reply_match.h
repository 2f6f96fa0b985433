// Decides whether a message is the reply to a request.
//
// Purpose: one rule for the http:// listener and `skeinmqctl request`. Correlation Data decides. A
// reply without any, as from MQTT 3, is matched by a JSON field. Thread: pure. Limits: kMaxBytes of
// a payload are searched for that field.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace skein::http {

class ReplyMatch {
 public:
  static constexpr size_t kMaxBytes = 64 << 10;
  static constexpr std::string_view kAny = "any";

  // field: a member of the request's JSON object, kAny, or empty if only Correlation Data counts.
  static absl::StatusOr<ReplyMatch> Of(std::string_view id, std::string_view field,
                                       std::string_view request);

  bool Accepts(std::string_view correlation, std::string_view payload) const;

 private:
  std::string id_;
  std::string field_;
  std::string value_;  // of the field in the request, as JSON
};

}  // namespace skein::http

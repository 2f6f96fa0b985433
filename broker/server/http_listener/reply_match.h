// Decides whether a message is the reply to a request.
//
// Purpose: one rule for the http:// listener and `skeinmqctl request`. Correlation Data decides. A
// reply without any, as from MQTT 3, is matched by a field of its JSON, or of what its topic's
// format decodes. Thread: pure. Limits: kMaxBytes of a payload are searched for that field.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "broker/rules/formats/formats.h"

namespace skein::http {

// What decodes the payloads of a topic, if one of the formats names it.
struct TopicFormat {
  rules::Formats formats = {};
  std::string topic = {};  // with its tenant's prefix
};

// The members of a payload that is, or decodes to, a JSON object. It is parsed once, at the first
// question.
class JsonMembers {
 public:
  // `payload` outlives the object.
  explicit JsonMembers(std::string_view payload) : payload_(payload) {}

  // Returns the member as JSON, or an empty text if it is missing or null.
  std::string_view TextOf(const std::string& name, const TopicFormat& format = {});
  size_t payload_bytes() const { return payload_.size(); }
  // Of the payload and of what it has decoded to; 0 before the first question.
  size_t parsed_bytes() const { return parsed_bytes_; }

 private:
  void Parse(const TopicFormat& format);

  std::string_view payload_;
  size_t parsed_bytes_ = 0;
  std::optional<std::map<std::string, std::string>> texts_;
};

class ReplyMatch {
 public:
  static constexpr size_t kMaxBytes = 64 << 10;
  static constexpr std::string_view kAny = "any";

  // field: a member of the request's JSON object, kAny, or empty if only Correlation Data counts.
  static absl::StatusOr<ReplyMatch> Of(std::string_view id, std::string_view field,
                                       JsonMembers* request, const TopicFormat& of_request = {},
                                       TopicFormat of_reply = {});

  bool Accepts(std::string_view correlation, JsonMembers* payload) const;
  size_t bytes() const { return field_.size() + value_.size() + of_reply_.topic.size(); }

 private:
  std::string id_;
  std::string field_;
  std::string value_;  // of the field in the request, as JSON
  TopicFormat of_reply_;
};

}  // namespace skein::http

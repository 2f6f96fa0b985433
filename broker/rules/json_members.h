// The members of a payload that is, or decodes to, a JSON object.
//
// Purpose: a request and its reply are matched by a member. The payload is parsed once, at the
// first question. Thread: confined to its owner.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "broker/rules/formats/formats.h"

namespace skein::rules {

// What decodes the payloads of a topic, if one of the formats names it.
struct TopicFormat {
  Formats formats = {};
  std::string topic = {};  // with its tenant's prefix
};

class JsonMembers {
 public:
  // A larger payload is not decoded, and not searched for the field of a reply.
  static constexpr size_t kMaxBytes = 64 << 10;

  // `payload` outlives the object.
  explicit JsonMembers(std::string_view payload) : payload_(payload) {}

  // Returns the member as JSON, or an empty text if it is missing or null.
  std::string_view TextOf(const std::string& name, const TopicFormat& format = {});
  bool too_large() const { return payload_.size() > kMaxBytes; }
  // Of the payload and of what it has decoded to; 0 before the first question.
  size_t parsed_bytes() const { return parsed_bytes_; }

 private:
  void Parse(const TopicFormat& format);

  std::string_view payload_;
  size_t parsed_bytes_ = 0;
  std::optional<std::map<std::string, std::string>> texts_;
};

}  // namespace skein::rules

// Which topics carry binary payloads, and how those read as JSON (docs/adr/0074).
//
// Purpose: rules, checks, connectors and viewers all decode through a Format. No message is
// changed. Owner: definitions::Keeper compiles them. Thread: any; both classes are immutable.
// Limits: kMaxFormats, kMaxDecodedBytes and kJsonBytesPerByte.
#pragma once

#include <array>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/message.h"
#include "broker/rules/formats/decoding.h"
#include "broker/rules/formats/schema.h"

namespace skein::rules {

inline constexpr size_t kMaxFormats = 100;
inline constexpr size_t kMaxDecodedBytes = 1u << 20;
inline constexpr size_t kJsonBytesPerByte = 8;  // of the limit for payloads

enum class FormatType : uint8_t { kProtobuf, kCbor, kMsgpack, kSparkplug };
inline constexpr std::array<std::string_view, 4> kFormatTypeNames = {"protobuf", "cbor", "msgpack",
                                                                     "sparkplug"};

struct FormatSpec {
  std::string name;
  std::vector<std::string> topics;
  FormatType type = FormatType::kProtobuf;
  std::string proto = {};
  ProtoFiles imports = {};
  std::string message = {};

  bool operator==(const FormatSpec&) const = default;
};

class Format {
 public:
  // A mistake in the schema is kept in status(). Such a format fails every payload.
  explicit Format(FormatSpec spec);

  const FormatSpec& spec() const { return spec_; }
  const absl::Status& status() const { return schema_.status(); }
  // Null unless it is Protobuf.
  Schema schema() const { return schema_.value_or(nullptr); }

  // A JSON object or list is returned as it is, except by Sparkplug. A fault names the format.
  // max_bytes: of the payload.
  Decoded Decode(std::string_view topic, std::string_view payload,
                 size_t max_bytes = kMaxDecodedBytes) const;

 private:
  void Write(std::string_view topic, std::string_view payload, Decoding* out) const;

  const FormatSpec spec_;
  const absl::StatusOr<Schema> schema_;
};

// A value that is cheap to copy.
class Formats {
 public:
  Formats() = default;
  // Compiles only those that `before` lacks.
  explicit Formats(std::vector<FormatSpec> specs, const Formats& before = {});

  std::span<const std::shared_ptr<const Format>> all() const;
  // These return null if there is none. The result lives as long as this value.
  const Format* Named(std::string_view name) const;
  // The first format that matches.
  const Format* OfTopic(std::string_view topic) const;
  // The deletion of a retained message has no format.
  const Format* Of(const mqtt::Message::Init& message) const {
    const bool deletion = message.retain && message.payload.empty();
    return list_ == nullptr || deletion ? nullptr : OfTopic(message.topic);
  }

  bool operator==(const Formats&) const = default;

 private:
  struct List;

  std::shared_ptr<const List> list_;  // null: there are none
};

}  // namespace skein::rules

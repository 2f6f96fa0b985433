// What an HTTP request asks for: messages to publish and perhaps an answer to wait for, or a
// retained value.
//
// Purpose: judges the whole request, so that a wrong one publishes nothing. Thread: pure. Limits:
// kMaxTimeoutMs. Errors: InvalidArgument names the parameter and what is allowed.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/mqtt/packets.h"
#include "broker/server/http_listener/messages.h"
#include "broker/server/http_listener/reply_match.h"
#include "broker/shard/kernel/caller_transport.h"

namespace skein::http {

inline constexpr TimeMs kUsualTimeoutMs = 10'000;
inline constexpr TimeMs kMaxTimeoutMs = 300'000;

struct Publication {
  // Checks what a PUBLISH cannot have, and gives a message with QoS 1 or 2 an id if it has none.
  absl::Status Complete();
  void AppendPacket(PacketId packet_id, std::string* out) const;
  size_t bytes() const {
    return sizeof *this + topic.size() + payload.size() + id.size() + content_type.size() +
           response_topic.size() + user_properties.size();
  }

  std::string topic;
  std::string payload;
  Qos qos = Qos::kAtLeastOnce;
  bool retain = false;
  bool is_utf8 = false;
  std::optional<uint32_t> expiry_seconds;
  std::string id;  // its Correlation Data
  std::string content_type;
  std::string response_topic;
  std::string user_properties;  // as on the wire
  std::string cause;            // what the broker has said is wrong with it
};

struct PublishCall {
  bool waits() const { return reply.has_value() || !receipts.empty(); }

  std::vector<Publication> messages;  // only one if it waits
  std::optional<ReplyMatch> reply;    // it comes on the message's Response Topic
  std::string receipts;               // the filter of the device's receipts; empty: none
  std::string read_topic;  // whose retained message is the answer; then there are no messages
  TimeMs timeout_ms = kUsualTimeoutMs;
};

// POST or GET /topics/TOPIC. Subtracts the work for `match` from `budget`.
absl::StatusOr<PublishCall> ReadTopicsCall(const Head& head, std::string body,
                                           const shard::CallerFormats& formats, int64_t* budget);

// UTF-8 of at most 65,535 bytes.
bool FitsMqttString(std::string_view text);

}  // namespace skein::http

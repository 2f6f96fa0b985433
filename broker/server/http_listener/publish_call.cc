#include "broker/server/http_listener/publish_call.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/due.h"
#include "broker/mqtt/utf8.h"
#include "broker/mqtt/wire.h"
#include "broker/net/http_head.h"
#include "broker/routing/topic.h"
#include "broker/server/config/values.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::http {
namespace {

absl::Status WrongPart(std::string_view name, std::string_view allowed) {
  return absl::InvalidArgumentError(absl::StrCat(AsAbsl(name), ": ", AsAbsl(allowed)));
}

constexpr std::string_view kTopicAllowed = "UTF-8 without the wildcards + and #";

bool IsTopicName(std::string_view text) {
  return FitsMqttString(text) && !routing::HasWildcard(text);
}

struct CallParameters {
  std::optional<std::string> qos, retain, expiry, id, due, reply, match, device, timeout;
};

// A plus sign stays one, so that a wildcard is refused and does not become a blank.
absl::StatusOr<CallParameters> ReadCallParameters(std::string_view query) {
  CallParameters given;
  using Known = std::pair<std::string_view, std::optional<std::string>*>;
  const auto known = std::to_array<Known>({{"qos", &given.qos},
                                           {"retain", &given.retain},
                                           {"expiry", &given.expiry},
                                           {"id", &given.id},
                                           {"due", &given.due},
                                           {"reply", &given.reply},
                                           {"match", &given.match},
                                           {"device", &given.device},
                                           {"timeout", &given.timeout}});
  while (!query.empty()) {
    std::string_view value = TakeField(&query, '&');
    if (value.empty()) continue;
    const std::string_view name = TakeField(&value, '=');
    const auto found = std::ranges::find(known, name, &Known::first);
    if (found == known.end())
      return WrongPart(name,
                       "no such parameter; allowed: qos, retain, expiry, id, due, reply, match, "
                       "device, timeout");
    if (found->second->has_value()) return WrongPart(name, "it is given twice");
    if (value.empty()) return WrongPart(name, "it needs a value");
    *found->second = net::DecodePercent(value);
  }
  return given;
}

absl::Status ReadMessageParameters(const CallParameters& given, Publication* message) {
  if (given.qos && given.qos != "0" && given.qos != "1") return WrongPart("qos", "0 or 1");
  if (given.qos == "0") message->qos = Qos::kAtMostOnce;
  const std::optional<bool> retain = ParseBool(given.retain.value_or("false"));
  if (!retain) return WrongPart("retain", "true or false");
  message->retain = *retain;
  if (given.expiry) {
    const auto seconds = ParseNumber(*given.expiry, Unit::kSeconds);
    if (!seconds || *seconds == 0 || *seconds >= UINT32_MAX)
      return WrongPart("expiry", "whole seconds from 1, also with a unit as in 90s, 5m or 1d");
    message->expiry_seconds = static_cast<uint32_t>(*seconds);
  }
  if (given.id && (given.reply || given.device))
    return WrongPart("id", "not with reply or device: a request that waits gets a random id");
  if (given.due && !FitsMqttString(*given.due)) return WrongPart("due", "a delay or a time");
  if (given.due)
    mqtt::AppendUserProperty(mqtt::kDueProperty, *given.due, &message->user_properties);
  if ((given.due || message->topic.starts_with(mqtt::kDelayedPrefix)) &&
      (given.reply || given.device))
    return WrongPart("due", "not with reply or device: no request waits for a scheduled message");
  message->id = given.id.value_or("");
  message->response_topic = given.reply.value_or("");
  return absl::OkStatus();
}

// A number without a unit is in seconds.
absl::StatusOr<TimeMs> ReadCallTimeout(const std::string& text) {
  const bool bare = text.find_first_not_of("0123456789.") == text.npos;
  const auto ms = ParseNumber(bare ? text + "s" : text, Unit::kMilliseconds);
  if (ms && *ms > 0 && *ms <= kMaxTimeoutMs) return static_cast<TimeMs>(*ms);
  return WrongPart("timeout", "a duration of at most 5m, such as 500ms or 10s");
}

absl::Status ReadWaitParameters(const CallParameters& given, PublishCall* call) {
  Publication& message = call->messages.front();
  if (given.timeout) {
    ASSIGN_OR_RETURN(call->timeout_ms, ReadCallTimeout(*given.timeout));
  }
  if (given.match && !given.reply) return WrongPart("match", "it needs reply");
  if (!given.reply && !given.device) return absl::OkStatus();
  message.id = NewPublishId();
  // The expiry would also delete the retained value.
  if (!message.expiry_seconds && !message.retain)
    message.expiry_seconds = static_cast<uint32_t>((call->timeout_ms + 999) / 1'000);
  if (!given.device) return absl::OkStatus();
  if (message.qos == Qos::kAtMostOnce) return WrongPart("device", "a receipt needs qos=1");
  call->receipts =
      absl::StrCat(AsAbsl(shard::receipts::kTopicRoot), routing::AsTopicLevel(*given.device), "/+");
  return FitsMqttString(call->receipts) ? absl::OkStatus() : WrongPart("device", "a client id");
}

bool IsSharedFilter(std::string_view topic) {
  return topic.starts_with("$share/") || topic.starts_with("$queue/");
}

absl::Status ReadReplyParameters(const CallParameters& given, const shard::CallerFormats& formats,
                                 PublishCall* call, int64_t* budget) {
  constexpr int64_t kWorkOfMatchedByte = 8;  // a request with `match` is parsed in one step
  if (!given.reply) return absl::OkStatus();
  if (IsSharedFilter(*given.reply)) return WrongPart("reply", "a topic, not a shared subscription");
  const Publication& message = call->messages.front();
  const auto format_of = [&formats](const std::string& topic) {
    return TopicFormat{formats.all, std::string(formats.prefix) + topic};
  };
  JsonMembers request(message.payload);
  absl::StatusOr<ReplyMatch> match =
      ReplyMatch::Of(message.id, given.match.value_or(""), &request, format_of(message.topic),
                     format_of(*given.reply));
  *budget -= kWorkOfMatchedByte * static_cast<int64_t>(request.parsed_bytes());
  ASSIGN_OR_RETURN(call->reply, std::move(match));
  return absl::OkStatus();
}

absl::StatusOr<PublishCall> CallThatReads(std::string topic, std::string_view query) {
  if (!query.empty()) return WrongPart("GET", "it takes no parameters; only POST publishes");
  if (topic.empty()) return WrongPart("topic", "it is missing");
  if (!IsTopicName(topic)) return WrongPart("topic", kTopicAllowed);
  if (IsSharedFilter(topic)) return WrongPart("topic", "a topic, not a shared subscription");
  PublishCall call;
  call.read_topic = std::move(topic);
  return call;
}

void AppendTextProperty(mqtt::PropertyId id, std::string_view value, std::string* block) {
  if (value.empty()) return;
  mqtt::wire::AddByte(block, static_cast<uint32_t>(id));
  mqtt::wire::AddBinary(block, value);
}

}  // namespace

bool FitsMqttString(std::string_view text) {
  return text.size() <= UINT16_MAX && mqtt::IsUtf8(text);
}

absl::Status Publication::Complete() {
  if (topic.empty()) return WrongPart("topic", "it is missing");
  if (!IsTopicName(topic)) return WrongPart("topic", kTopicAllowed);
  if (!IsTopicName(response_topic)) return WrongPart("the reply's topic", kTopicAllowed);
  if (!FitsMqttString(content_type)) return WrongPart("the content type", "UTF-8");
  if (id.size() > UINT16_MAX) return WrongPart("the Correlation Data", "at most 65535 bytes");
  constexpr size_t kMostOtherBytes = 5 << 16;
  if (payload.size() + user_properties.size() > mqtt::kMaxVarint - kMostOtherBytes)
    return WrongPart("payload", "it is too large for MQTT");
  if (id.empty() && qos != Qos::kAtMostOnce) id = NewPublishId();
  return absl::OkStatus();
}

void Publication::AppendPacket(PacketId packet_id, std::string* out) const {
  using mqtt::PropertyId;
  namespace wire = mqtt::wire;
  std::string block = user_properties;
  if (is_utf8) block += {static_cast<char>(PropertyId::kPayloadFormatIndicator), 1};
  if (expiry_seconds) {
    wire::AddByte(&block, static_cast<uint32_t>(PropertyId::kMessageExpiryInterval));
    wire::AddFourByte(&block, *expiry_seconds);
  }
  AppendTextProperty(PropertyId::kContentType, content_type, &block);
  AppendTextProperty(PropertyId::kResponseTopic, response_topic, &block);
  AppendTextProperty(PropertyId::kCorrelationData, id, &block);
  const auto block_bytes = static_cast<uint32_t>(block.size());
  const size_t id_bytes = qos == Qos::kAtMostOnce ? 0 : 2;
  wire::AddByte(out, 0x30 | static_cast<uint32_t>(qos) << 1 | (retain ? 1 : 0));
  wire::AddVarint(out, static_cast<uint32_t>(2 + topic.size() + id_bytes + block_bytes +
                                             wire::VarintSize(block_bytes) + payload.size()));
  wire::AddBinary(out, topic);
  if (id_bytes > 0) wire::AddTwoByte(out, packet_id);
  wire::AddVarint(out, block_bytes);
  out->append(block).append(payload);
}

absl::StatusOr<PublishCall> ReadTopicsCall(const Head& head, std::string body,
                                           const shard::CallerFormats& formats, int64_t* budget) {
  std::string_view query = std::string_view(head.target).substr(kTopicsPath.size());
  std::string topic = net::DecodePercent(TakeField(&query, '?'));
  if (head.reads) return CallThatReads(std::move(topic), query);
  PublishCall call;
  Publication& message = call.messages.emplace_back();
  message.topic = std::move(topic);
  message.payload = std::move(body);
  message.content_type = head.content_type;
  ASSIGN_OR_RETURN(const CallParameters given, ReadCallParameters(query));
  RETURN_IF_ERROR(ReadMessageParameters(given, &message));
  RETURN_IF_ERROR(ReadWaitParameters(given, &call));
  RETURN_IF_ERROR(ReadReplyParameters(given, formats, &call, budget));
  RETURN_IF_ERROR(message.Complete());
  return call;
}

}  // namespace skein::http

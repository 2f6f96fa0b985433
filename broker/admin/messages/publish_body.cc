#include "broker/admin/messages/publish_body.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/base/absl_view.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/due.h"
#include "broker/mqtt/utf8.h"
#include "broker/mqtt/wire.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

constexpr size_t kLongestMqttString = 65'535;
constexpr char kMqttStringAllowed[] = "a text of at most 65535 bytes of UTF-8 without U+0000";

absl::Status WrongField(std::string_view field, std::string_view allowed) {
  return absl::InvalidArgumentError(absl::StrCat(AsAbsl(field), ": ", AsAbsl(allowed)));
}

bool IsMqttString(const std::string& text) {
  return text.size() <= kLongestMqttString && mqtt::IsUtf8(text);
}

void AppendUnlessEmpty(mqtt::PropertyId id, std::string_view value, std::string* out) {
  if (value.empty()) return;
  out->push_back(static_cast<char>(id));
  mqtt::wire::AddBinary(out, value);
}

absl::StatusOr<std::string> PayloadOfPublish(const ops::Publish& body) {
  if (body.payload && body.payload_base64)
    return WrongField("payload", "either this or payload_base64");
  if (body.payload) return *body.payload;
  std::string payload;
  if (!absl::Base64Unescape(body.payload_base64.value_or(""), &payload))
    return WrongField("payload_base64", "base64");
  return payload;
}

absl::StatusOr<std::string> WirePropertiesOf(const ops::MessageProperties& given,
                                             std::string_view payload) {
  const std::string content_type = given.content_type.value_or("");
  const std::string response_topic = given.response_topic.value_or("");
  std::string correlation;
  if (!IsMqttString(content_type)) return WrongField("content_type", kMqttStringAllowed);
  if (!IsMqttString(response_topic)) return WrongField("response_topic", kMqttStringAllowed);
  if (routing::HasWildcard(response_topic))
    return WrongField("response_topic", "a topic without wildcards");
  if (!absl::Base64Unescape(given.correlation_data_base64.value_or(""), &correlation))
    return WrongField("correlation_data_base64", "base64");
  if (correlation.size() > kLongestMqttString)
    return WrongField("correlation_data_base64", "at most 65535 bytes");
  std::string wire;
  if (given.payload_is_utf8.value_or(false)) {
    if (!mqtt::IsUtf8Payload(payload)) return WrongField("payload_is_utf8", "it is not");
    wire = {static_cast<char>(mqtt::PropertyId::kPayloadFormatIndicator), 1};
  }
  AppendUnlessEmpty(mqtt::PropertyId::kContentType, content_type, &wire);
  AppendUnlessEmpty(mqtt::PropertyId::kResponseTopic, response_topic, &wire);
  AppendUnlessEmpty(mqtt::PropertyId::kCorrelationData, correlation, &wire);
  for (const ops::Texts& pair : given.user_properties.value_or(std::vector<ops::Texts>())) {
    if (pair.size() != 2 || !std::ranges::all_of(pair, IsMqttString))
      return absl::InvalidArgumentError(AsAbsl(ops::MessageProperties::kNoPairs));
    mqtt::AppendUserProperty(pair[0], pair[1], &wire);
  }
  return wire;
}

}  // namespace

mqtt::Message::Init PublishBody::init() const {
  mqtt::Message::Init init;
  init.topic = topic;
  init.properties = properties;
  init.payload = payload;
  init.qos = qos;
  init.retain = retain;
  init.expiry_seconds = expiry_seconds;
  return init;
}

absl::StatusOr<PublishBody> ReadPublish(const ops::Publish& body, bool any_topic) {
  if (!IsMqttString(body.topic)) return WrongField("topic", kMqttStringAllowed);
  if (body.topic.empty() || routing::HasWildcard(body.topic))
    return WrongField("topic", "a topic, without wildcards, is needed");
  if (!any_topic && !auth::ClientMayPublishTo(body.topic))
    return absl::PermissionDeniedError("topic: it is the broker's own");
  PublishBody publish{.topic = body.topic,
                      .qos = static_cast<Qos>(body.qos),
                      .retain = body.retain,
                      .expiry_seconds = body.expiry_seconds.value_or(mqtt::Message::kNoExpiry)};
  ASSIGN_OR_RETURN(publish.payload, PayloadOfPublish(body));
  if (body.id && (body.id->empty() || !IsMqttString(*body.id) || body.correlation_data_base64))
    return WrongField("id", "a text that is not empty, and not with correlation_data_base64");
  ASSIGN_OR_RETURN(publish.properties, WirePropertiesOf(body, publish.payload));
  AppendUnlessEmpty(mqtt::PropertyId::kCorrelationData, body.id.value_or(""), &publish.properties);
  if (body.due) {
    if (!IsMqttString(*body.due)) return WrongField("due", kMqttStringAllowed);
    mqtt::AppendUserProperty(mqtt::kDueProperty, *body.due, &publish.properties);
  }
  return publish;
}

absl::StatusOr<mqtt::MessagePtr> ReadTrialMessage(const ops::TrialMessage& body) {
  RETURN_IF_ERROR(CheckTrialText("client_id", body.client_id));
  RETURN_IF_ERROR(CheckTrialText("user_name", body.user_name));
  if (body.client_id.empty() && !body.user_name.empty())
    return WrongField("user_name", "it needs client_id");
  ASSIGN_OR_RETURN(const PublishBody message, ReadPublish(body, /*any_topic=*/true));
  return mqtt::Message::Make(message.init(), mqtt::Origin{body.client_id, body.user_name});
}

absl::Status CheckTrialText(std::string_view field, const std::string& text) {
  return IsMqttString(text) ? absl::OkStatus() : WrongField(field, "a text of at most 65535 bytes");
}

}  // namespace skein::admin

#include "broker/connectors/message_json.h"

#include "absl/strings/str_cat.h"
#include "broker/base/base64.h"
#include "broker/base/time_text.h"
#include "broker/connectors/template.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/utf8.h"

namespace skein::connectors {

void MessageArray::Add(const Delivery& delivery, const Payload& payload) {
  const mqtt::Message& message = *delivery.message;
  absl::StrAppend(&text_, text_.size() == 1 ? "" : ",", "{\"id\":\"", IdOf(delivery),
                  "\",\"topic\":", JsonString(message.topic()), ",\"time\":\"",
                  TimeText(message.received_at()),
                  "\",\"retain\":", message.retain() ? "true" : "false");
  if (options_.origin) {
    AddText("client_id", message.origin().client_id);
    AddText("username", message.origin().user_name);
  }
  AddPayload(payload);
  if (!message.properties().empty()) AddProperties(message);
  text_ += '}';
}

void MessageArray::AddPayload(const Payload& payload) {
  const std::string_view text = payload.text;
  const bool readable = payload.is_json || mqtt::IsUtf8(text);
  if (readable) text_ += ",\"payload\":";
  if (payload.is_json && options_.for_jsonb && text.find("\\u") != text.npos) {
    text_ += JsonForDatabase(text);
  } else if (payload.is_json) {
    text_ += text;
  } else if (readable) {
    text_ += JsonString(text);
  }
  // What looks like text with a closing NUL may be binary, so no byte may be lost.
  if (!readable || payload.decoded || text.size() != payload.bytes.size())
    absl::StrAppend(&text_, ",\"payload_base64\":\"", Base64(payload.bytes), "\"");
  if (options_.bytes) absl::StrAppend(&text_, ",\"bytes\":\"", Base64(payload.bytes), "\"");
}

void MessageArray::AddProperties(const mqtt::Message& message) {
  const mqtt::Properties properties = mqtt::PropertiesOf(message);
  AddText("content_type", properties.content_type);
  AddText("response_topic", properties.response_topic);
  AddText("correlation_base64", Base64(properties.correlation_data));
  std::string pairs;
  mqtt::ForEachUserProperty(properties, [&](std::string_view key, std::string_view value) {
    absl::StrAppend(&pairs, pairs.empty() ? "[" : ",[", JsonString(key), ",", JsonString(value),
                    "]");
  });
  if (!pairs.empty()) absl::StrAppend(&text_, ",\"user_properties\":[", pairs, "]");
}

void MessageArray::AddText(const char* name, std::string_view value) {
  if (!value.empty()) absl::StrAppend(&text_, ",\"", name, "\":", JsonString(value));
}

}  // namespace skein::connectors

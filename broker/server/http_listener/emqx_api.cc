#include "broker/server/http_listener/emqx_api.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/base/json_text.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/client_codec.h"

namespace skein::http {
namespace {

absl::Status WrongEmqxField(const std::string& name, const std::string& allowed) {
  constexpr size_t kShown = 64;
  return absl::InvalidArgumentError(name.substr(0, kShown) + ": " + allowed);
}

// EMQX also takes a number or a flag in quotes, and a number in the place of a text.
std::string TextOfScalar(const nlohmann::json& value) {
  return value.is_string() ? value.get<std::string>() : JsonText(value);
}

absl::StatusOr<uint32_t> ReadEmqxNumber(const std::string& name, const nlohmann::json& value,
                                        uint32_t most) {
  const std::optional<uint64_t> number = ParseDigits(TextOfScalar(value));
  if (number && *number <= most) return static_cast<uint32_t>(*number);
  return WrongEmqxField(name, absl::StrCat("a number from 0 to ", most));
}

absl::Status ReadEmqxUserProperties(const nlohmann::json& pairs, std::string* block) {
  if (!pairs.is_object()) return WrongEmqxField("user_properties", "an object of texts");
  for (const auto& [name, value] : pairs.items()) {
    const std::string text = TextOfScalar(value);
    if (value.is_structured() || !FitsMqttString(name) || !FitsMqttString(text))
      return WrongEmqxField("user_properties", "an object of texts of at most 65535 bytes");
    mqtt::AppendUserProperty(name, text, block);
  }
  return absl::OkStatus();
}

absl::Status ReadEmqxProperty(const std::string& name, const nlohmann::json& value,
                              Publication* message) {
  if (name == "user_properties") return ReadEmqxUserProperties(value, &message->user_properties);
  if (value.is_structured()) return WrongEmqxField(name, "a text or a number");
  if (name == "payload_format_indicator") {
    ASSIGN_OR_RETURN(message->is_utf8, ReadEmqxNumber(name, value, 1));
  } else if (name == "message_expiry_interval") {
    ASSIGN_OR_RETURN(message->expiry_seconds, ReadEmqxNumber(name, value, UINT32_MAX - 1));
  } else if (name == "response_topic") {
    message->response_topic = TextOfScalar(value);
  } else if (name == "correlation_data") {
    message->id = TextOfScalar(value);
  } else if (name == "content_type") {
    message->content_type = TextOfScalar(value);
  } else {
    return WrongEmqxField(name, "there is no such property");
  }
  return absl::OkStatus();
}

// `clientid` is ignored: a caller cannot publish as another client.
absl::Status ReadEmqxField(const std::string& name, const nlohmann::json& value,
                           Publication* message) {
  if (name == "properties" && value.is_object()) {
    for (const auto& [property, each] : value.items()) {
      if (!each.is_null()) RETURN_IF_ERROR(ReadEmqxProperty(property, each, message));
    }
  } else if (value.is_structured() || name == "properties") {
    return WrongEmqxField(name, name == "properties" ? "an object" : "a text, number or flag");
  } else if (name == "topic" || name == "payload") {
    (name == "topic" ? message->topic : message->payload) = TextOfScalar(value);
  } else if (name == "qos") {
    ASSIGN_OR_RETURN(const uint32_t qos, ReadEmqxNumber(name, value, 2));
    message->qos = static_cast<Qos>(qos);
  } else if (name == "retain") {
    const std::optional<bool> retain = ParseBool(TextOfScalar(value));
    if (!retain) return WrongEmqxField(name, "true or false");
    message->retain = *retain;
  } else if (name == "payload_encoding" || name == "encoding") {
    if (value != "plain" && value != "base64") return WrongEmqxField(name, "plain or base64");
  } else if (name != "clientid") {
    return WrongEmqxField(name, "there is no such field");
  }
  return absl::OkStatus();
}

absl::Status ReadEmqxMessage(const nlohmann::json& object, Publication* message) {
  if (!object.is_object()) return WrongEmqxField("a message", "an object with topic and payload");
  message->qos = Qos::kAtMostOnce;
  for (const auto& [name, value] : object.items()) {
    if (!value.is_null()) RETURN_IF_ERROR(ReadEmqxField(name, value, message));
  }
  if (!object.contains("payload") || object["payload"].is_null())
    return WrongEmqxField("payload", "it is missing");
  const std::string encoding(TextMember(object, "payload_encoding"));
  const std::string alias(TextMember(object, "encoding"));
  if (!encoding.empty() && !alias.empty() && encoding != alias)
    return WrongEmqxField("encoding", "it contradicts payload_encoding");
  if ((encoding == "base64" || alias == "base64") &&
      !absl::Base64Unescape(std::string(message->payload), &message->payload))
    return WrongEmqxField("payload", "it is not base64");
  return message->Complete();
}

Response EmqxResponseToOne(const Publication& message, mqtt::ReasonCode reason) {
  if (!message.cause.empty()) return Refusal(Route::kEmqxPublish, 400, message.cause);
  if (mqtt::IsError(reason))
    return RefusalOf(Route::kEmqxPublish, reason, "the publish is refused");
  if (reason == mqtt::ReasonCode::kNoMatchingSubscribers)
    return {202, R"({"message":"no_matching_subscribers","reason_code":16})"};
  return {200, JsonText(nlohmann::json{{"id", message.id.empty() ? NewPublishId() : message.id}})};
}

}  // namespace

std::optional<absl::StatusOr<PublishCall>> EmqxCallReader::Read(int64_t* budget) {
  constexpr int64_t kWorkOfMessage = 256;
  ASSIGN_OR_RETURN(nlohmann::json* const json, json_.Read(budget));
  if (json == nullptr) return std::nullopt;
  const bool bulk = route_ == Route::kEmqxBulk;
  if (bulk && (!json->is_array() || json->empty() || json->size() > kMaxBulkMessages))
    return WrongEmqxField("the body",
                          absl::StrCat("a list of 1 to ", kMaxBulkMessages, " messages"));
  while (call_.messages.size() < (bulk ? json->size() : 1)) {
    if (*budget <= 0) return std::nullopt;
    const nlohmann::json object = std::move(bulk ? (*json)[call_.messages.size()] : *json);
    RETURN_IF_ERROR(ReadEmqxMessage(object, &call_.messages.emplace_back()));
    *budget -= kWorkOfMessage + static_cast<int64_t>(call_.messages.back().bytes());
  }
  return std::move(call_);
}

// The status of a list is the highest of its messages.
Response EmqxResponse(Route route, std::span<const Publication> messages,
                      std::span<const mqtt::ReasonCode> reasons) {
  if (route == Route::kEmqxPublish) return EmqxResponseToOne(messages[0], reasons[0]);
  Response all;
  for (size_t i = 0; i < messages.size(); ++i) {
    const Response one = EmqxResponseToOne(messages[i], reasons[i]);
    all.status = std::max(all.status, one.status);
    all.body.append(i == 0 ? "[" : ",").append(one.body);
  }
  all.body += "]";
  return all;
}

}  // namespace skein::http

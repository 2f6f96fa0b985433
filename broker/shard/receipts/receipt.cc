#include "broker/shard/receipts/receipt.h"

#include <nlohmann/json.hpp>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/hash.h"
#include "broker/base/json_text.h"
#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"
#include "broker/session/connector_ids.h"

namespace skein::shard::receipts {
namespace {

using Json = nlohmann::ordered_json;

Json TextOrNull(std::string_view text) {
  return text.empty() ? Json() : Json(text);
}

std::string IdText(uint64_t hash, uint64_t sequence) {
  return absl::StrCat(absl::Hex(hash, absl::kZeroPad16), "-", sequence);
}

std::string TopicOf(std::string_view client_id, std::string_view outcome) {
  std::string level = routing::AsTopicLevel(client_id);
  if (kTopicRoot.size() + level.size() + outcome.size() >= routing::kMaxTopicBytes) level.clear();
  return absl::StrCat(AsAbsl(kTopicRoot), level, "/", AsAbsl(outcome));
}

// Returns the marks of the rules that have made the message, so that they ignore its receipt.
// A client's marks may be forged, and so may those before a bridge's own.
std::string MarksOfRules(const mqtt::Message& message) {
  std::string marks;
  std::string_view block = message.from_broker() ? message.properties() : "";
  for (std::string_view name, value; mqtt::NextUserProperty(&block, &name, &value);) {
    if (session::IsMarkOfRule(name, value)) {
      mqtt::AppendUserProperty(name, value, &marks);
    } else if (name == session::kViaProperty) {
      marks.clear();
    }
  }
  return marks;
}

}  // namespace

Ending EndingOf(DropReason reason, bool sent) {
  switch (reason) {
    case DropReason::kExpired:
      return {ReceiptOutcome::kExpired, {}, sent};
    case DropReason::kSessionEnded:
      return {ReceiptOutcome::kSessionEnded, {}, sent};
    default:
      return {ReceiptOutcome::kDropped, kDropReasonNames[static_cast<size_t>(reason)], sent};
  }
}

Ending EndingOfAnswer(bool error) {
  if (error) return {ReceiptOutcome::kDropped, "rejected", true};
  return {ReceiptOutcome::kAcknowledged, {}, true};
}

bool WantsReceipt(const DefinitionIndex& definitions, const mqtt::Message& message) {
  return message.qos() != Qos::kAtMostOnce && definitions.Of(message.topic()).receipts;
}

// A node without a disk uses a session's number again, so the time is a part of the id.
std::string MessageId(const session::SessionKey& queue, uint64_t sequence,
                      const mqtt::Message& message) {
  const std::string name =
      absl::StrCat(queue.partition, "/", queue.number, "/", message.received_at());
  return IdText(StableHash(name), sequence);
}

std::string UnqueuedId(uint64_t random) {
  return IdText(random, 0);
}

uint64_t SequenceOf(std::string_view id) {
  constexpr size_t kHashDigits = 16;
  uint64_t sequence = 0;
  const bool valid = id.find('-') == kHashDigits &&
                     absl::SimpleAtoi(AsAbsl(id.substr(kHashDigits + 1)), &sequence);
  return valid ? sequence : 0;
}

mqtt::MessagePtr MakeReceipt(std::string_view id, const Position& position,
                             const mqtt::Message& message, const Ending& ending, TimeMs now) {
  const std::string_view outcome = kReceiptOutcomeNames[static_cast<size_t>(ending.outcome)];
  const mqtt::Properties properties = mqtt::PropertiesOf(message);
  Json json;
  json["id"] = id;
  json["outcome"] = outcome;
  json["reason"] = TextOrNull(ending.reason);
  json["sent"] = MayHaveIt(position, ending);
  json["client_id"] = TextOrNull(position.client_id);
  json["group"] = TextOrNull(position.group);
  json["topic"] = message.topic();
  json["received_at"] = TimeText(message.received_at());
  json["time"] = TimeText(now);
  json["correlation_base64"] = TextOrNull(Base64(properties.correlation_data));
  Json& pairs = json["user_properties"] = Json::array();
  mqtt::ForEachUserProperty(properties, [&pairs](std::string_view key, std::string_view value) {
    pairs.push_back(Json::array({key, value}));
  });
  return mqtt::Message::Make({.topic = TopicOf(position.client_id, outcome),
                              .properties = MarksOfRules(message),
                              .payload = JsonText(json),
                              .qos = Qos::kAtLeastOnce,
                              .from_broker = true,
                              .received_at = now});
}

std::vector<std::string> MarksOfReceipts(std::string_view topic, std::string_view correlation) {
  return {"\"topic\":" + JsonText(Json(topic)),
          "\"correlation_base64\":" + JsonText(Json(Base64(correlation)))};
}

}  // namespace skein::shard::receipts

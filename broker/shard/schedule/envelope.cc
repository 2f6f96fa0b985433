#include "broker/shard/schedule/envelope.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/hash.h"
#include "broker/base/strong_hash.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/due.h"

namespace skein::shard::schedule {
namespace {

// An envelope's flags. The two lowest bits are the QoS.
constexpr uint64_t kQosFlags = 3;
constexpr uint64_t kRetainFlag = 4;
constexpr uint64_t kFromBrokerFlag = 8;
constexpr uint64_t kAcknowledgedFlag = 16;

uint64_t TakeFigure(std::string_view* topic) {
  return ParseDigits(TakeField(topic, '/')).value_or(0);
}

std::string_view IdOf(const mqtt::Message& envelope) {
  std::string_view block = envelope.properties();
  if (block.empty()) return {};
  for (std::string_view name, value; mqtt::NextUserProperty(&block, &name, &value);) {
    if (name == mqtt::kDueIdProperty) return value;
  }
  return mqtt::PropertiesOf(envelope).correlation_data;
}

std::string TopicOfEnvelope(const Contents& contents) {
  const mqtt::Message::Init& message = contents.message;
  const uint64_t flags = static_cast<uint64_t>(message.qos) | (message.retain ? kRetainFlag : 0) |
                         (message.from_broker ? kFromBrokerFlag : 0) |
                         (contents.acknowledged ? kAcknowledgedFlag : 0);
  return absl::StrCat(AsAbsl(kEnvelopeRoot), std::max<TimeMs>(contents.due, 0), "/", flags, "/",
                      message.expiry_seconds, "/", AsAbsl(message.topic));
}

}  // namespace

mqtt::MessagePtr Seal(const mqtt::Message& message, TimeMs due, const mqtt::Origin& publisher) {
  mqtt::Message::Init init = message.ToInit();
  const std::string topic = TopicOfEnvelope({due, init, {}});
  init.topic = topic;
  init.qos = std::max(init.qos, Qos::kAtLeastOnce);
  init.retain = false;
  init.from_broker = true;
  init.expiry_seconds = mqtt::Message::kNoExpiry;
  return mqtt::Message::Make(init, message.has_origin() ? message.origin() : publisher,
                             message.has_large_payload() ? message.large_payload() : nullptr);
}

mqtt::MessagePtr AsAcknowledged(const mqtt::Message& envelope) {
  Contents contents = Open(envelope);
  contents.acknowledged = true;
  const std::string topic = TopicOfEnvelope(contents);
  mqtt::Message::Init init = envelope.ToInit();
  init.topic = topic;
  return envelope.With(init);
}

Contents Open(const mqtt::Message& envelope) {
  std::string_view topic = envelope.topic().substr(kEnvelopeRoot.size());
  Contents contents{static_cast<TimeMs>(TakeFigure(&topic)), envelope.ToInit(), IdOf(envelope)};
  const uint64_t flags = TakeFigure(&topic);
  mqtt::Message::Init& message = contents.message;
  message.qos = static_cast<Qos>(flags & kQosFlags);
  message.retain = (flags & kRetainFlag) != 0;
  message.from_broker = (flags & kFromBrokerFlag) != 0;
  message.expiry_seconds = static_cast<uint32_t>(TakeFigure(&topic));
  message.topic = topic;
  contents.acknowledged = (flags & kAcknowledgedFlag) != 0;
  return contents;
}

session::PartitionId PartitionOfTopic(std::string_view topic, uint32_t partitions) {
  return static_cast<session::PartitionId>(StableHash(topic) % partitions);
}

// No topic has a null character.
uint64_t NumberOfId(std::string_view topic, std::string_view id) {
  return kFirstNumberOfId | (StrongHash(std::string(topic).append(1, '\0').append(id)) >> 2);
}

}  // namespace skein::shard::schedule

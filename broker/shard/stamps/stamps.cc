#include "broker/shard/stamps/stamps.h"

#include "absl/algorithm/container.h"
#include "broker/base/time_text.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/utf8.h"
#include "broker/session/connector_ids.h"

namespace skein::stamps {
namespace {

bool IsStamp(std::string_view name) {
  return absl::c_any_of(kKinds, [name](const Kind& kind) { return kind.property == name; });
}

// A user name from a token or a certificate may be no MQTT string.
bool FitsProperty(std::string_view value) {
  return !value.empty() && value.size() <= UINT16_MAX && mqtt::IsUtf8(value);
}

}  // namespace

Stamps::Stamps(const std::vector<std::string>& words) {
  kinds_[kCovered] = true;
  for (size_t i = 0; i < kKinds.size(); ++i)
    kinds_[i] = absl::c_linear_search(words, kKinds[i].word);
}

std::vector<std::string> Stamps::Properties() const {
  std::vector<std::string> names;
  for (size_t i = 0; i < kKinds.size(); ++i) {
    if (kinds_[i]) names.emplace_back(kKinds[i].property);
  }
  return names;
}

void Stamps::Apply(const mqtt::Origin& publisher, mqtt::Message::Init* message, std::string* buffer,
                   ShardStats* stats) const {
  if (!covered()) return;
  mqtt::CopyWithoutUserProperties(message->properties, IsStamp, buffer);
  if (stats != nullptr) {
    stats->stamped.Add();
    if (buffer->size() < message->properties.size()) stats->stamps_replaced.Add();
  }
  const std::string time = TimeText(message->received_at);
  const std::array<std::string_view, kKinds.size()> values = {
      session::PartitionKey(publisher.client_id), publisher.user_name, time};
  for (size_t i = 0; i < kKinds.size(); ++i) {
    if (kinds_[i] && FitsProperty(values[i]))
      mqtt::AppendUserProperty(kKinds[i].property, values[i], buffer);
  }
  message->properties = *buffer;
}

std::string Describe(const mqtt::Message& message) {
  std::string text;
  std::string_view block = message.properties();
  for (std::string_view name, value; mqtt::NextUserProperty(&block, &name, &value);) {
    if (IsStamp(name)) text.append(text.empty() ? "" : " ").append(name).append("=").append(value);
  }
  return text;
}

}  // namespace skein::stamps

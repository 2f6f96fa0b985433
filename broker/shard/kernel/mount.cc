#include "broker/shard/kernel/mount.h"

#include <algorithm>

#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"
#include "broker/shard/kernel/group_names.h"

namespace skein::tenants {
namespace {

// Copies the property block into *out, with `head` and `tail` joined as its Response Topic.
// Returns that topic, as a view into *out.
std::string_view ReplaceResponseTopic(const mqtt::Properties& properties, std::string_view head,
                                      std::string_view tail, std::string* out) {
  const std::string_view block = properties.raw;
  const auto at = static_cast<size_t>(properties.response_topic.data() - block.data());
  const size_t size = head.size() + tail.size();
  out->assign(block.substr(0, at - sizeof(uint16_t)));
  out->append({static_cast<char>(size >> 8), static_cast<char>(size)});
  out->append(head).append(tail).append(block.substr(at + properties.response_topic.size()));
  return std::string_view(*out).substr(at, size);
}

}  // namespace

std::string MountFilter(std::string_view prefix, std::string_view filter) {
  std::string whole(filter);
  if (routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk) return whole;
  const routing::ParsedFilter parsed = routing::ParseFilter(filter);
  whole.insert(filter.size() - parsed.topic_filter.size(), prefix);
  if (parsed.shared()) whole.insert(filter.find('/') + 1, kGroupPrefix);
  return whole;
}

void Mounter::Mount(std::string_view prefix, bool with_response, std::string_view* topic,
                    mqtt::Properties* properties) {
  *topic = topic_.assign(prefix).append(*topic);
  if (!with_response || properties->response_topic.empty()) return;
  properties->response_topic =
      ReplaceResponseTopic(*properties, prefix, properties->response_topic, &properties_);
  properties->raw = properties_;
}

bool Mounter::Mount(std::string_view prefix, bool with_response, mqtt::Publish* publish) {
  if (!Fits(prefix.size(), publish->topic, publish->properties)) return false;
  Mount(prefix, with_response, &publish->topic, &publish->properties);
  publish->topic_levels += static_cast<uint16_t>(std::ranges::count(prefix, '/'));
  return true;
}

mqtt::MessagePtr Unmount(const mqtt::Message& message, size_t prefix_bytes, bool with_response) {
  const std::string_view prefix = message.topic().substr(0, prefix_bytes);
  mqtt::Message::Init init = message.ToInit();
  init.topic.remove_prefix(prefix.size());
  std::string block;
  if (with_response && !init.properties.empty()) {
    const mqtt::Properties properties = mqtt::PropertiesOf(message);
    const std::string_view response = properties.response_topic;
    if (response.size() > prefix.size() && response.starts_with(prefix)) {
      ReplaceResponseTopic(properties, {}, response.substr(prefix.size()), &block);
      init.properties = block;
    }
  }
  return message.has_large_payload() ? mqtt::Message::Make(init, message.large_payload())
                                     : mqtt::Message::Make(init);
}

}  // namespace skein::tenants

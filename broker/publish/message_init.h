// What a client's PUBLISH packet contributes to its message. Thread: pure.
#pragma once

#include <algorithm>
#include <string>

#include "broker/mqtt/codec.h"
#include "broker/mqtt/message.h"

namespace skein::shard::publish {

// The result has views into the packet and into *scratch.
[[gnu::always_inline]] inline mqtt::Message::Init InitOf(const mqtt::Publish& publish, TimeMs now,
                                                         std::string* scratch) {
  mqtt::Message::Init init;
  init.topic = publish.topic;
  if (publish.properties.present != 0) {
    init.properties = mqtt::ForwardableProperties(publish.properties, scratch);
    if (publish.properties.Has(mqtt::PropertyId::kMessageExpiryInterval)) {
      // The largest value stands for "none" inside; a second less of 136 years.
      init.expiry_seconds =
          std::min(publish.properties.message_expiry_interval, mqtt::Message::kNoExpiry - 1);
    }
  }
  init.payload = publish.payload;
  init.qos = publish.qos;
  init.retain = publish.retain;
  init.received_at = now;
  return init;
}

}  // namespace skein::shard::publish

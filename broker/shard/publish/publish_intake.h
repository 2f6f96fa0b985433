// Checks a client's PUBLISH, and makes its message.
//
// Purpose: the steps that need no session, for both entrances: the session's own shard, and the
// edge of a relayed client. Check() only finds. The session's shard counts and answers a finding,
// and an edge leaves such a packet to that shard. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <bit>
#include <optional>
#include <string>

#include "broker/mqtt/codec.h"
#include "broker/shard/kernel/connection.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"

namespace skein::shard::publish {

struct Excess {
  LimitHit limit;
  mqtt::Error error;
};

// Applies to the packet as the client has sent it, before a topic alias or a tenant's prefix.
// internal: a connector has sent it.
[[gnu::always_inline]] inline std::optional<Excess> ExceededLimit(const mqtt::Publish& publish,
                                                                  const Limits& limits,
                                                                  bool internal) {
  using mqtt::ReasonCode;
  if (publish.properties.raw.size() > limits.max_property_bytes && !internal)
    return Excess{LimitHit::kMaxPropertyBytes,
                  {ReasonCode::kPacketTooLarge, "more properties than limits.max_property_bytes"}};
  if (publish.topic_levels > limits.max_topic_levels)
    return Excess{LimitHit::kMaxTopicLevels,
                  {ReasonCode::kTopicNameInvalid, "more levels than limits.max_topic_levels"}};
  const size_t longest = std::max(publish.topic.size(), publish.properties.response_topic.size());
  if (longest > limits.max_topic_bytes && !internal)
    return Excess{LimitHit::kMaxTopicBytes,
                  {ReasonCode::kTopicNameInvalid, "a topic longer than limits.max_topic_bytes"}};
  return std::nullopt;
}

class PublishIntake : private Uses<Env, SessionTable, SubscriptionTable, Quota> {
 public:
  // In the order of the checks. They stop at the first finding that refuses the message.
  struct Findings {
    bool malformed = false;  // the payload is not the UTF-8 that it says it is
    rules::Checker::Verdict checks;
    bool costly = false;  // see Dispatcher::ExceedsMatchSteps()
    Dispatcher::RoomVerdict room;

    bool any() const {
      return malformed || !checks.failed.empty() || costly || room.refused || room.nearly_full;
    }
  };

  PublishIntake(Uses uses, Dispatcher* dispatcher) : Uses(uses), dispatcher_(*dispatcher) {}

  // For a packet that has ExceededLimit(). Returns true if it is a back end's, and only the prefix
  // of its topic's tenant exceeds the limit.
  bool FitsInsideTenant(mqtt::Publish publish, const Connection& connection) const;

  // Returns the length of the prefix of the topic's tenant, if the connector also publishes to
  // other tenants; else 0.
  size_t PrefixAmongTenants(const mqtt::Publish& publish, const Connection& connector) const;
  // Returns true if such a connector has met a full queue that serves only the topic's tenant.
  bool IsOneTenantsTrouble(const mqtt::Publish& publish, const Connection& connector,
                           const Dispatcher::RoomVerdict& room);

  // Judges again without the publisher's own queue, if that may be the cause. A rule or a back end
  // that publishes while it consumes could otherwise never empty its queue.
  void SpareOwnQueue(const mqtt::Publish& publish, const session::Session& publisher,
                     Dispatcher::RoomVerdict* room);
  // After IsOneTenantsTrouble() has made the result a dead letter. The tenant's messages to the
  // connector are refused for a while, or all of them would end that way.
  void HoldBackTenant(const mqtt::Publish& publish, const session::Session& connector);

  // Returns false if Check() would find nothing, as for most messages.
  [[gnu::always_inline]] bool NeedsCheck(const mqtt::Publish& publish) const {
    return publish.properties.payload_format_indicator == 1 || env_.checks.any() ||
           publish.topic_levels > shallow_levels_ || quota_.tight;
  }
  // scheduled: it enters no queue now.
  Findings Check(const mqtt::Publish& publish, const mqtt::Origin& publisher,
                 bool scheduled = false);

  // The result has views into the packet, and lasts until the next call.
  [[gnu::always_inline]] mqtt::Message::Init InitOf(const mqtt::Publish& publish) {
    mqtt::Message::Init init;
    init.topic = publish.topic;
    if (publish.properties.present != 0) {
      init.properties = mqtt::ForwardableProperties(publish.properties, &scratch_);
      if (publish.properties.Has(mqtt::PropertyId::kMessageExpiryInterval)) {
        // The largest value stands for "none" inside; a second less of 136 years.
        init.expiry_seconds =
            std::min(publish.properties.message_expiry_interval, mqtt::Message::kNoExpiry - 1);
      }
    }
    init.payload = publish.payload;
    init.qos = publish.qos;
    init.retain = publish.retain;
    init.received_at = env_.now;
    return init;
  }
  // Returns false if Make() would add nothing to Message::Make(), as for most messages.
  [[gnu::always_inline]] bool HasExtras(const mqtt::Publish& publish) const {
    return env_.timing.next || publish.retain || !env_.options.origin_filters.empty() ||
           !env_.options.stamps.empty();
  }
  // Adds the time for latencies, the stamps and the origin where they are wanted.
  mqtt::MessagePtr Make(mqtt::Message::Init* init, const mqtt::Origin& publisher);

 private:
  Dispatcher& dispatcher_;
  // Matching a topic with no more levels cannot exceed limits.max_match_steps.
  const uint32_t shallow_levels_ =
      static_cast<uint32_t>(std::bit_width(env_.limits.max_match_steps + 1u)) - 2;
  std::string scratch_;
  std::string stamped_;
};

}  // namespace skein::shard::publish

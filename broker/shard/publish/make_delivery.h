// Builds what a session keeps of a publication. Thread: pure.
#pragma once

#include <cstdint>
#include <span>

#include "broker/session/delivery.h"
#include "broker/shard/publish/publication.h"

namespace skein::shard::publish {

// Identifiers and the group's name are kept with each delivery. A single identifier is a part of
// the message's overhead.
[[gnu::always_inline]] inline session::Delivery MakeDelivery(const Publication& publication,
                                                             Qos qos, bool retain,
                                                             std::span<const uint32_t> ids) {
  session::Delivery delivery;
  delivery.message = publication.message;
  delivery.ids = session::SubscriptionIds(ids);
  delivery.qos = qos;
  delivery.retain = retain;
  delivery.cost = static_cast<uint32_t>(publication.message->cost());
  if (ids.size() > 1) delivery.cost += static_cast<uint32_t>(ids.size_bytes());
  if (publication.share != nullptr) {
    delivery.share = *publication.share;
    delivery.cost += static_cast<uint32_t>(delivery.share.text().size());
  }
  return delivery;
}

// For the queue of a subscription with QoS 0, see LeavesWithQos0().
inline mqtt::MessagePtr WithQos0(const mqtt::MessagePtr& message) {
  if (message->qos() == Qos::kAtMostOnce) return message;
  mqtt::Message::Init init = message->ToInit();
  init.qos = Qos::kAtMostOnce;
  return message->With(init);
}

}  // namespace skein::shard::publish

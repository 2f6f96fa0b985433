// Which QoS 0 messages are delivered with QoS 1, as `upgrade_qos0` asks.
//
// Purpose: the message itself keeps QoS 0, so its publisher is never refused, and the setting also
// applies to what is stored already (docs/adr/0019). Thread: pure. Limits: linear in the declared
// queues, for a shared group's QoS 0 messages only. LeavesUpgraded() is linear in the subscriptions
// of a session that upgrades.
#pragma once

#include <algorithm>
#include <span>
#include <string_view>

#include "broker/base/declared_queue.h"
#include "broker/mqtt/message.h"
#include "broker/session/session.h"

namespace skein::shard::publish {

inline bool GroupUpgradesQos0(std::span<const DeclaredQueue> queues, std::string_view group) {
  return std::ranges::any_of(queues, [group](const DeclaredQueue& queue) {
    return queue.upgrade_qos0 && queue.HasGroup(group);
  });
}

// Returns true if the group's workers acknowledge the message.
inline bool IsJob(std::span<const DeclaredQueue> queues, std::string_view group,
                  const mqtt::Message& message) {
  return message.qos() != Qos::kAtMostOnce || GroupUpgradesQos0(queues, group);
}

// Applies to the session's subscriptions of QoS 1 and 2. group: empty for a plain subscription.
// A transient session is upgraded only in a group, where it can get a durable member's backlog.
[[gnu::always_inline]] inline bool UpgradesQos0(std::span<const DeclaredQueue> queues,
                                                const session::Session& session,
                                                std::string_view group) {
  const bool by_rule = session.rule != nullptr && session.rule->upgrade_qos0;
  if (group.empty()) return by_rule && session.recorded();
  return by_rule || GroupUpgradesQos0(queues, group);
}

// Returns true if a QoS 0 message in the session's queue is sent with QoS 1.
bool LeavesUpgraded(std::span<const DeclaredQueue> queues,
                    const routing::SubscriptionTable& subscriptions,
                    const session::Session& session, const session::Delivery& delivery);

}  // namespace skein::shard::publish

// Whether a full durable queue refuses publishers or drops messages.
//
// Invariant: a queue drops an acknowledged message only if the operator has chosen that. These are
// such a choice: `when_full: drop`, `limits.when_node_full: drop`, a `queue_drop`, and a bound on a
// client's session. A quota is none, nor is the bound of a connector or a declared queue. Dead
// letters have been tried and have failed, so they are dropped unless the operator says otherwise.
// Thread: pure.
#pragma once

#include <string_view>

#include "broker/base/declared_queue.h"
#include "broker/base/limits.h"
#include "broker/base/queue_rule.h"
#include "broker/session/connector_ids.h"

namespace skein::session {

// For a connector's or a declared queue's own settings.
inline bool DefinitionRefuses(WhenFull when_full, QueueDrop drop, const Limits& limits) {
  if (when_full != WhenFull::kDefault) return when_full == WhenFull::kRefuse;
  return drop == QueueDrop::kDefault && limits.when_node_full != WhenFull::kDrop;
}

inline bool QueueRefuses(const DeclaredQueue& queue, const Limits& limits) {
  return DefinitionRefuses(queue.when_full, queue.queue_drop, limits);
}

// At any bound or quota. rule: the queue's, or null.
inline bool AlwaysRefuses(std::string_view client_id, const QueueRule* rule, const Limits& limits) {
  const WhenFull when_full = rule == nullptr ? WhenFull::kDefault : rule->when_full;
  if (!DefinitionRefuses(when_full, rule == nullptr ? QueueDrop::kDefault : rule->queue_drop,
                         limits))
    return false;
  if (when_full == WhenFull::kRefuse) return true;
  if (IsConnectorId(client_id) || IsQueueId(client_id)) return PartitionKey(client_id) == client_id;
  const auto bounds = [](uint64_t own, uint64_t usual, uint64_t none) {
    return (own != 0 ? own : usual) != none;
  };
  return limits.queue_drop == QueueDrop::kDefault &&
         !bounds(rule == nullptr ? 0 : rule->max_queued_messages, limits.max_queued_messages,
                 Limits::kAnyMessages) &&
         !bounds(rule == nullptr ? 0 : rule->max_queued_bytes, limits.max_queued_bytes,
                 Limits::kAnyBytes);
}

// With `limits.when_node_full: refuse`, a queue that drops at its own bounds still refuses at the
// node's quota.
inline bool RefusesAtQuota(std::string_view client_id, const QueueRule* rule,
                           const Limits& limits) {
  return AlwaysRefuses(client_id, rule, limits) ||
         (limits.when_node_full == WhenFull::kRefuse && !IsConnectorId(client_id) &&
          (rule == nullptr || rule->when_full == WhenFull::kDefault));
}

}  // namespace skein::session

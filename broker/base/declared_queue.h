// A work queue as the operator has declared it.
//
// Purpose: one entry of the key `queues`; groups::DeclaredQueues serves it. Thread: plain values.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "broker/base/queue_rule.h"
#include "broker/base/types.h"

namespace skein {

inline constexpr size_t kMaxDeclaredQueues = 1'000;

// The key whose jobs keep their order.
enum class QueueOrder : uint8_t {
  kDefault,  // the node's strategy for the group decides
  kTopic,
  kClient,  // the publisher's client id
  kNone,
};
inline constexpr std::array<std::string_view, 4> kQueueOrderWords = {"default", "topic", "client",
                                                                     "none"};

struct DeclaredQueue {
  static constexpr uint32_t kMqtt3Window = 32;  // such a worker cannot state a Receive Maximum

  std::string name;
  std::string from;  // a topic filter
  // As in QueueRule.
  uint32_t max_messages = 0;
  uint64_t max_bytes = 0;
  QueueDrop queue_drop = QueueDrop::kDefault;
  WhenFull when_full = WhenFull::kDefault;
  bool queue_qos0 = true;
  bool upgrade_qos0 = true;

  uint32_t max_deliveries = 20;
  uint32_t ack_deadline_seconds = 0;  // 0: none
  uint32_t window = 0;                // 0: kMqtt3Window for MQTT 3.x, else none
  QueueOrder order = QueueOrder::kDefault;

  // Only for a queue of the catalog.
  bool paused = false;       // it collects jobs, but sends none
  bool unconfirmed = false;  // the catalog may be outdated, so the queue's session stays as it is

  // The shared subscription of the queue and of its workers.
  std::string Group() const { return "$share/" + name + "/" + from; }
  // Compares with Group(), without an allocation.
  bool HasGroup(std::string_view filter) const {
    constexpr std::string_view kPrefix = "$share/";
    const size_t slash = kPrefix.size() + name.size();
    return filter.size() == slash + 1 + from.size() && filter.ends_with(from) &&
           filter[slash] == '/' && filter.starts_with(kPrefix) &&
           filter.substr(kPrefix.size()).starts_with(name);
  }
  // Returns true if a message of this QoS can wait in the queue.
  bool Keeps(Qos qos) const { return qos != Qos::kAtMostOnce || queue_qos0 || upgrade_qos0; }
  bool operator==(const DeclaredQueue&) const = default;
};

// Returns null if no queue has this name.
inline const DeclaredQueue* FindQueue(std::span<const DeclaredQueue> queues,
                                      std::string_view name) {
  for (const DeclaredQueue& queue : queues) {
    if (queue.name == name) return &queue;
  }
  return nullptr;
}

}  // namespace skein

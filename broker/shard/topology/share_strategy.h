// How a shared group chooses the member that a message goes to.
//
// Purpose: the choice an operator has, for all groups and for single ones. It has to be the same on
// every node of a cluster. Thread: a value.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "absl/algorithm/container.h"
#include "absl/container/flat_hash_map.h"
#include "broker/base/absl_view.h"
#include "broker/base/declared_queue.h"
#include "broker/routing/topic.h"

namespace skein::shard {

enum class ShareStrategy : uint8_t {
  kRoundRobin,  // in turn
  kRandom,
  kSticky,      // what a publisher sends stays with one member while that one is connected
  kLocalFirst,  // members on the publisher's shard, then on its node, then others; each in turn
  kHashClient,  // by the publisher's client id
  kHashTopic,   // by the topic
};
inline constexpr std::array<std::string_view, 6> kShareStrategyNames = {
    "round_robin", "random", "sticky", "local_first", "hash_client", "hash_topic"};

// It gives all messages of a key to one member.
constexpr bool IsHash(ShareStrategy strategy) {
  return strategy == ShareStrategy::kSticky || strategy == ShareStrategy::kHashClient ||
         strategy == ShareStrategy::kHashTopic;
}

// The default of shared_subscriptions.qos0_after.
inline constexpr uint32_t kQos0AfterSeconds = 600;

struct ShareStrategies {
  ShareStrategy usual = ShareStrategy::kRoundRobin;
  absl::flat_hash_map<std::string, ShareStrategy> groups;  // by share name, where it differs

  // Returns the strategies that are in force: a queue's `order` overrides the node's setting.
  ShareStrategies With(std::span<const DeclaredQueue> queues) const {
    ShareStrategies all = *this;
    for (const DeclaredQueue& queue : queues) {
      if (queue.order == QueueOrder::kTopic) {
        all.groups[queue.name] = ShareStrategy::kHashTopic;
      } else if (queue.order == QueueOrder::kClient) {
        all.groups[queue.name] = ShareStrategy::kHashClient;
      } else if (queue.order == QueueOrder::kNone && IsHash(Of(queue.name))) {
        all.groups[queue.name] = ShareStrategy::kRoundRobin;
      }
    }
    return all;
  }

  ShareStrategy Of(std::string_view share_name) const {
    if (groups.empty()) return usual;
    const auto found = groups.find(AsAbsl(share_name));
    return found == groups.end() ? usual : found->second;
  }
  // Takes the group's whole filter, such as "$share/NAME/FILTER".
  ShareStrategy OfFilter(std::string_view text) const {
    return groups.empty() ? usual : Of(routing::ParseFilter(text).share_name);
  }
  bool Uses(ShareStrategy strategy) const {
    return usual == strategy ||
           absl::c_any_of(groups, [strategy](const auto& each) { return each.second == strategy; });
  }
};

}  // namespace skein::shard

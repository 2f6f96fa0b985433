// Tells a device that sends bad messages from a target that refuses everything.
//
// Purpose: when refused messages fill a connector's window, no other message can be tried, and the
// topics are the only evidence. The refusals since the last success are one device's if they have
// one topic, or if their common levels exclude a topic that the target has taken. Thread: pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/mqtt/packets.h"

namespace skein::connectors {

class RefusedTopics {
 public:
  // subscriptions: of the connector's queue. window: see Spec.
  RefusedTopics(const std::vector<mqtt::SubscribeEntry>& subscriptions, size_t window);

  void OnTaken(std::string_view topic);
  void OnRefused(std::string_view topic);
  // So many messages wait for the refused ones that other devices may soon get no turn.
  bool CrowdOutOthers(size_t waiting) const;

 private:
  const bool one_topic_only_;  // the connector can get no other
  const size_t window_;
  // The leading levels that all topics share, each with its '/'. Nothing: there was no topic yet.
  std::optional<std::string> taken_;
  std::optional<std::string> refused_;
  std::string first_refused_;
  bool several_refused_ = false;
};

}  // namespace skein::connectors

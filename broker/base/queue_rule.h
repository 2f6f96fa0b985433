// An operator's rule for the queues of matching sessions.
//
// Purpose: sets queue limits by user name and client id, and the action when a limit is reached.
// The first rule that matches a session applies. Fields that the rule leaves unset come from
// Limits. Thread: plain values; a list is never changed once the shards have it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/limits.h"

namespace skein {

struct QueueRule {
  // Empty matches all; a '*' at the end stands for any rest. An anonymous client has no user name.
  std::string user_name;
  std::string client_id;
  uint32_t max_queued_messages = 0;  // 0: as Limits says
  uint64_t max_queued_bytes = 0;     // 0: as Limits says
  QueueDrop queue_drop = QueueDrop::kDefault;
  WhenFull when_full = WhenFull::kDefault;
  bool queue_qos0 = false;    // durable sessions only
  bool upgrade_qos0 = false;  // subscriptions of QoS 1 and 2 get QoS 0 with QoS 1
  bool of_connector = false;  // derived from a connector's settings; no other rule applies to one
  bool republishes = false;   // the connector is a rule, see queues::ConnectorHolds
  bool bridges = false;       // the connector's target is another broker
  uint32_t delay_ms = 0;      // of such a connector: each message waits so long

  bool queues_qos0() const { return queue_qos0 || upgrade_qos0; }
  bool names_one_client() const { return !client_id.empty() && !client_id.ends_with('*'); }
  bool Matches(std::string_view user, std::string_view client) const {
    return Fits(user_name, user) && Fits(client_id, client);
  }
  bool operator==(const QueueRule&) const = default;

  static bool Fits(std::string_view pattern, std::string_view name) {
    if (pattern.empty()) return true;
    if (!pattern.ends_with('*')) return pattern == name;
    return !name.empty() && name.starts_with(pattern.substr(0, pattern.size() - 1));
  }
};

using QueueRules = std::vector<QueueRule>;

// Null: none matches.
inline const QueueRule* FindQueueRule(const QueueRules& rules, std::string_view user,
                                      std::string_view client, bool connector = false) {
  const auto found = std::find_if(rules.begin(), rules.end(), [&](const QueueRule& rule) {
    return rule.of_connector == connector && rule.Matches(user, client);
  });
  return found == rules.end() ? nullptr : &*found;
}

}  // namespace skein

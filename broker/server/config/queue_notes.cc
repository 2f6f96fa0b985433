#include "broker/server/config/queue_notes.h"

#include <algorithm>

#include "broker/session/queue_policy.h"

namespace skein::config {

std::vector<std::string> NotesOnFullQueues(const Config& config, const Origins& origins) {
  const Limits& limits = config.limits;
  if (limits.when_node_full == WhenFull::kDrop && limits.queue_drop == QueueDrop::kNewest) {
    return {
        "limits.when_node_full and limits.queue_drop have the defaults of release 0.2.0, so full "
        "queues drop acknowledged messages; remove both keys, and they refuse publishers instead"};
  }
  const auto drops_unasked = [&limits](const QueueRule& rule) {
    return rule.when_full == WhenFull::kDefault && !session::RefusesAtQuota("", &rule, limits);
  };
  if (origins.contains("limits.max_total_queued_bytes") &&
      !origins.contains("limits.when_node_full") &&
      (drops_unasked({}) || std::ranges::any_of(config.queue_rules, drops_unasked))) {
    return {
        "sessions with a bound or a queue_drop also drop messages at "
        "limits.max_total_queued_bytes; "
        "to have them refuse there, as in release 0.2.0, set limits.when_node_full: refuse"};
  }
  return {};
}

}  // namespace skein::config

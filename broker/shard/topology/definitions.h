// The settings that a running shard can be given anew.
//
// Purpose: one value, so that a shard takes all of a change between two turns (Core::Redefine).
// Thread: a value; its copies share all counters, and the rates of topic limits.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "broker/base/auto_subscription.h"
#include "broker/base/declared_queue.h"
#include "broker/base/declared_stream.h"
#include "broker/base/limits.h"
#include "broker/base/queue_rule.h"
#include "broker/base/rate.h"
#include "broker/rules/checks.h"
#include "broker/shard/stamps/stamps.h"
#include "broker/shard/topology/topic_meter.h"

namespace skein::shard {

// How much all clients of the node together may publish a second to topics that match a filter.
struct TopicLimit {
  std::string filter;
  uint32_t publish_rate = 0;   // 0: no limit
  uint64_t publish_bytes = 0;  // likewise
  std::shared_ptr<SharedRates> taken = std::make_shared<SharedRates>();

  bool operator==(const TopicLimit&) const = default;
};

struct Definitions {
  Limits limits;  // only those that config::Field::reloads may differ from the first ones
  std::vector<DeclaredQueue> queues;
  std::vector<DeclaredStream> streams;
  // False until the catalog is known to be current. What is missing above may be in it.
  bool has_all_queues = true;
  QueueRules queue_rules;
  std::vector<AutoSubscription> auto_subscribe;
  std::vector<stamps::Rule> stamps;
  rules::Checks checks;
  rules::Formats formats;
  std::vector<TopicLimit> topic_limits;
  TopicMeters topic_meters;
  // See Receipts. None matches the broker's own topics, so a receipt gets no receipt.
  std::vector<std::string> receipt_filters;
  std::vector<std::string> origin_filters;  // see broker/shard/publish/origins.h
  bool presence = false;                    // see Presence
  bool has_users = false;                   // false: all clients are one user
  std::optional<std::set<std::string, std::less<>>> connectors = {};  // names; nothing: not known

  bool operator==(const Definitions&) const = default;
};

}  // namespace skein::shard

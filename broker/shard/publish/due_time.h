// Whether a publish asks for a due time, and which one it gets.
//
// Purpose: the judgement that clients and operators share. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <string_view>

#include "broker/access/auth/topic_rules.h"
#include "broker/mqtt/due.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/schedule/envelope.h"

namespace skein::shard::publish {

// Returns the topic that rights and limits apply to. Until the cluster has kScheduleVersion,
// "$delayed/" is an ordinary level, as it is on the nodes that are not upgraded yet.
inline std::string_view FinalTopicOf(const Env& env, std::string_view topic) {
  const bool delayed =
      topic.starts_with(mqtt::kDelayedPrefix) && env.ClusterVersion() >= kScheduleVersion;
  return delayed ? mqtt::FinalTopicOf(topic) : topic;
}

inline mqtt::Due JudgeDueTime(const Env& env, std::string_view topic, std::string_view properties) {
  // A dead letter keeps the properties of its message.
  if (!auth::ClientMayPublishTo(topic)) return {};
  const std::string_view final_topic = FinalTopicOf(env, topic);
  if (final_topic == topic && !mqtt::HasDueProperty(properties)) return {};
  if (env.ClusterVersion() < kScheduleVersion) {
    return mqtt::WrongDue(
        "a due time needs cluster version 6: upgrade all nodes, then run `skeinmqctl cluster "
        "finalize`");
  }
  if (!auth::ClientMayPublishTo(final_topic))
    return mqtt::WrongDue("the topic is the broker's own");
  if (final_topic.size() > schedule::kLongestScheduledTopic - UINT8_MAX)  // and a tenant's prefix
    return mqtt::WrongDue("the topic is too long for a scheduled message");
  // No delay may end early, although the message may have come after this turn began, and although
  // the node that publishes it may have the cluster's fastest clock.
  constexpr TimeMs kLongestTurnMs = 500;
  const TimeMs now = std::clamp(env.WallNow(), env.now, env.now + kLongestTurnMs) + 1;
  return mqtt::ReadDue(topic, properties,
                       now + (env.ports.clock_lead ? env.ports.clock_lead() : 0));
}

}  // namespace skein::shard::publish

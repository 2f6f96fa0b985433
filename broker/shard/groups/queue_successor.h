// Where a job goes if its queue has got another `from` while the job was on its way.
//
// Purpose: a queue's session joins its new group before it leaves the old one. So while its owner
// declares it, the routes lead to it, whichever declaration this shard has.
// Thread: confined to the shard. Limits: one match of the topic, and a pass over the queues.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/base/declared_queue.h"
#include "broker/routing/group_weight.h"
#include "broker/routing/topic.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/topology/cluster_map.h"

namespace skein::shard::groups {

// Returns the group that takes the jobs of a group that has ended. Any client can make a group with
// a queue's name. So a topic outside the queue's `from` follows only a change that this shard has
// seen.
inline std::optional<std::string> FindSuccessor(const Env& env, const ClusterMap& cluster,
                                                std::string_view group, std::string_view topic) {
  std::optional<std::string> successor;
  const std::string_view name = routing::ParseFilter(group).share_name;
  if (cluster.has_others()) {
    env.Routes()->ForEachMatch(topic, [&](std::string_view filter, auto shares) {
      if (filter == group || routing::ParseFilter(filter).share_name != name) return;
      // The workers of a removed queue return to an earlier group when their sessions are loaded.
      const bool earlier = env.declared.WasDeclared(group) && env.declared.WasDeclared(filter);
      if (routing::GroupTraits::Of(shares).declared || (earlier && !successor)) successor = filter;
    });
  }
  if (!successor) successor = env.declared.SuccessorOf(group);
  // After a restart no change has been seen, and the queue's session may be offline.
  const DeclaredQueue* const queue = successor ? nullptr : FindQueue(env.options.queues, name);
  const bool takes_it = queue != nullptr && !queue->HasGroup(group) &&
                        routing::TopicMatchesFilter(topic, queue->from);
  return takes_it ? queue->Group() : successor;
}

// Gives a job that has left the session `source` the present group of its queue. Returns false if
// it has that group already, or no queue.
inline bool FollowQueue(const Env& env, const ClusterMap& cluster, std::string_view source,
                        const mqtt::Message& job, routing::ShareRef* group) {
  const DeclaredQueue* const queue = FindDeclared(env.options, source);
  const std::optional<std::string> successor =
      queue != nullptr ? queue->Group() : FindSuccessor(env, cluster, group->text(), job.topic());
  if (!successor || *successor == group->text()) return false;
  *group = routing::ShareRef(*successor);
  return true;
}

}  // namespace skein::shard::groups

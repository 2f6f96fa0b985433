// Where a job goes if its queue has got another `from` while the job was on its way.
//
// Thread: confined to the shard. Limits: linear in the declared queues.
#pragma once

#include <string_view>

#include "broker/base/declared_queue.h"
#include "broker/routing/topic.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/topology/cluster_map.h"

namespace skein::shard::groups {

// Returns the queue that takes the jobs of a group that has ended, or null. In a cluster this node
// may not have seen that change, so the group's name decides. The topic must then match the queue's
// `from`, because any client can make a group with that name.
inline const DeclaredQueue* FindSuccessor(const Env& env, const ClusterMap& cluster,
                                          std::string_view group, std::string_view topic) {
  const DeclaredQueue* queue = env.declared.SuccessorOf(group);
  if (queue != nullptr || !cluster.clustered()) return queue;
  queue = FindQueue(env.options.queues, routing::ParseFilter(group).share_name);
  if (queue == nullptr || queue->HasGroup(group)) return nullptr;
  return routing::TopicMatchesFilter(topic, queue->from) ? queue : nullptr;
}

// Gives a job that has left the session `source` the present group of its queue. Returns false if
// it has that group already, or no queue.
inline bool FollowQueue(const Env& env, const ClusterMap& cluster, std::string_view source,
                        const mqtt::Message& job, routing::ShareRef* group) {
  const DeclaredQueue* queue = FindDeclared(env.options, source);
  if (queue == nullptr) queue = FindSuccessor(env, cluster, group->text(), job.topic());
  if (queue == nullptr || queue->HasGroup(group->text())) return false;
  *group = routing::ShareRef(queue->Group());
  return true;
}

}  // namespace skein::shard::groups

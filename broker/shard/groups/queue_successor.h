// Where a published job goes if its queue has got another `from` while the job was on its way.
//
// Thread: pure. Limits: linear in the declared queues.
#pragma once

#include <span>
#include <string_view>

#include "broker/base/declared_queue.h"
#include "broker/routing/topic.h"

namespace skein::shard::groups {

// Returns the queue with the name of a group that has ended, or null. The topic must match the
// queue's `from`, because any client can make a group with that name.
inline const DeclaredQueue* FindSuccessor(std::span<const DeclaredQueue> queues,
                                          std::string_view group, std::string_view topic) {
  const DeclaredQueue* const queue = FindQueue(queues, routing::ParseFilter(group).share_name);
  if (queue == nullptr || queue->HasGroup(group)) return nullptr;
  return routing::TopicMatchesFilter(topic, queue->from) ? queue : nullptr;
}

}  // namespace skein::shard::groups

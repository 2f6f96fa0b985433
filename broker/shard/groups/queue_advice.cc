#include "broker/shard/groups/queue_advice.h"

#include "broker/routing/topic.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard::groups {
namespace {

// A tenant's client also misses its queue if it copies the name from the configuration.
const DeclaredQueue* FindMissedQueue(const Env& env, std::string_view prefix,
                                     std::string_view group) {
  const std::string_view name = routing::ParseFilter(group).share_name;
  const DeclaredQueue* missed = nullptr;
  for (const DeclaredQueue& queue : env.options.queues) {
    if (!prefix.empty() && !tenants::OwnsQueue(prefix, queue)) continue;
    if (queue.name == name) return queue.Group() == group ? nullptr : &queue;
    if (!prefix.empty() && queue.name == tenants::OwnGroupName(name)) missed = &queue;
  }
  return missed;
}

std::string AdviceOnMissed(std::string_view prefix, const DeclaredQueue& queue) {
  return "the declared queue " + queue.name + " has another filter: subscribe to " +
         FilterToJoin(prefix, queue.Group());
}

}  // namespace

std::string FilterToJoin(std::string_view prefix, std::string_view group) {
  const routing::ParsedFilter parsed = routing::ParseFilter(group);
  if (prefix.empty() || !tenants::IsInside(prefix, parsed.topic_filter)) return std::string(group);
  return std::string("$share/")
      .append(tenants::OwnGroupName(parsed.share_name))
      .append("/")
      .append(parsed.topic_filter.substr(prefix.size()));
}

std::string FilterInTenant(const Env& env, std::string_view group) {
  const routing::ParsedFilter parsed = routing::ParseFilter(group);
  if (!parsed.share_name.starts_with(tenants::kGroupPrefix)) return {};
  const std::string holder = env.tenants.HolderOfTopic(parsed.topic_filter);
  if (holder.empty()) return {};
  return FilterToJoin(env.tenants.PrefixOf(tenants::TenantOfId(holder)), group);
}

std::string AdviceOnAlias(std::string_view prefix, std::string_view group) {
  return "libraries that route messages by filter acknowledge and discard all that arrives for "
         "$queue/: subscribe to " +
         FilterToJoin(prefix, group);
}

std::string AdviceOnFrom(const Env& env, std::string_view prefix, std::string_view group) {
  const DeclaredQueue* const queue = FindMissedQueue(env, prefix, group);
  return queue == nullptr ? "" : AdviceOnMissed(prefix, *queue);
}

std::string AdviceOnFrom(const Env& env, const SubscriptionTable& subscriptions,
                         const session::Session& member, std::string_view group) {
  const std::string_view prefix = env.tenants.PrefixOf(member);
  const DeclaredQueue* const queue = FindMissedQueue(env, prefix, group);
  if (queue == nullptr || member.subscriptions.contains(subscriptions.Find(queue->Group())))
    return {};
  return AdviceOnMissed(prefix, *queue);
}

std::string AdviceOnName(const Env& env, std::string_view prefix, std::string_view group) {
  const routing::ParsedFilter parsed = routing::ParseFilter(group);
  if (tenants::OwnGroupName(parsed.share_name) != "$queue") return {};
  const std::string_view typed = parsed.topic_filter.substr(prefix.size());
  const size_t slash = typed.find('/');
  for (const DeclaredQueue& queue : env.options.queues) {
    if (!prefix.empty() && !tenants::OwnsQueue(prefix, queue)) continue;
    if (slash != typed.npos && typed.substr(slash + 1) == queue.from.substr(prefix.size()))
      return "no queue has this name: subscribe to " + FilterToJoin(prefix, queue.Group());
    if (slash == typed.npos && !parsed.wildcard)
      return "no declared queue has this name: see `skeinmqctl queues list`";
  }
  return {};
}

std::string AdviceOnPause(const Env& env, std::string_view group) {
  const DeclaredQueue* const queue = FindByGroup(env.options, group);
  if (queue == nullptr || !queue->paused) return {};
  return "the queue is paused: its jobs wait for `skeinmqctl queues resume " + queue->name + "`";
}

}  // namespace skein::shard::groups

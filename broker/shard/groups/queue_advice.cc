#include "broker/shard/groups/queue_advice.h"

#include "broker/routing/topic.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/kernel/mount.h"

namespace skein::shard::groups {
namespace {

bool IsVisible(std::string_view prefix, const DeclaredQueue& queue) {
  return prefix.empty() || tenants::OwnsQueue(prefix, queue);
}

MissedQueue WithOtherFilter(const DeclaredQueue& queue) {
  return {"the declared queue " + queue.name + " has another filter", &queue};
}

// A tenant's client also misses its queue if it copies the name from the configuration.
std::optional<MissedQueue> MissedByGroup(const Env& env, std::string_view prefix,
                                         std::string_view name) {
  const DeclaredQueue* queue = FindQueue(env.options.queues, name);
  if (queue == nullptr && !prefix.empty())
    queue = FindQueue(env.options.queues, tenants::OwnGroupName(name));
  if (queue == nullptr || queue->unconfirmed || !IsVisible(prefix, *queue)) return std::nullopt;
  return WithOtherFilter(*queue);
}

// typed: what follows "$queue/".
std::optional<MissedQueue> MissedByAlias(const Env& env, std::string_view prefix,
                                         std::string_view typed) {
  const size_t slash = typed.find('/');
  const std::string name =
      std::string(prefix.empty() ? "" : tenants::kGroupPrefix).append(typed.substr(0, slash));
  if (auto missed = MissedByGroup(env, prefix, name)) return missed;
  if (!env.options.has_all_queues) return std::nullopt;  // the name may be one of the catalog
  for (const DeclaredQueue& queue : env.options.queues) {
    if (!IsVisible(prefix, queue)) continue;
    if (slash != typed.npos && typed.substr(slash + 1) == queue.from.substr(prefix.size()))
      return MissedQueue{"no queue has this name", &queue, /*by_name=*/true};
    if (slash == typed.npos && !routing::HasWildcard(typed)) {
      return MissedQueue{"no declared queue has this name: see `skeinmqctl queues list`", nullptr,
                         /*by_name=*/true};
    }
  }
  return std::nullopt;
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

std::string MissedQueue::Advice(std::string_view prefix) const {
  if (meant == nullptr) return cause;
  return cause + ": subscribe to " + FilterToJoin(prefix, meant->Group());
}

std::optional<MissedQueue> FindMissedQueue(const Env& env, std::string_view prefix,
                                           std::string_view group, bool alias) {
  const routing::ParsedFilter parsed = routing::ParseFilter(group);
  if (!parsed.shared() || FindByGroup(env.options, group) != nullptr) return std::nullopt;
  if (alias && tenants::OwnGroupName(parsed.share_name) == "$queue")
    return MissedByAlias(env, prefix, parsed.topic_filter.substr(prefix.size()));
  return MissedByGroup(env, prefix, parsed.share_name);
}

std::string AdviceOnPause(const Env& env, std::string_view group) {
  const DeclaredQueue* const queue = FindByGroup(env.options, group);
  if (queue == nullptr || !queue->paused) return {};
  return "the queue is paused: its jobs wait for `skeinmqctl queues resume " + queue->name + "`";
}

}  // namespace skein::shard::groups

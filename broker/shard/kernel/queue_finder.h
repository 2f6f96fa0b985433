// Finds the declared queue of a job's group.
//
// Purpose: each step of a delivery asks, so the last answer is kept. Thread: confined to the shard.
// Limits: another group than the last costs a pass over the declared queues.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/declared_queue.h"
#include "broker/routing/share_ref.h"

namespace skein::shard {

class QueueFinder {
 public:
  // `queues` lasts until the next Reset().
  explicit QueueFinder(std::span<const DeclaredQueue> queues) : queues_(queues) {}
  void Reset(std::span<const DeclaredQueue> queues, std::span<const DeclaredQueue> before) {
    queues_ = queues;
    group_ = {};
    queue_ = nullptr;
    for (const DeclaredQueue& old : before) {
      const DeclaredQueue* const now = FindQueue(queues, old.name);
      if (now != nullptr && now->from == old.from) continue;
      if (former_.size() == kMaxDeclaredQueues) former_.pop_back();
      former_.insert(former_.begin(), old);
    }
  }

  // Returns the latest group of the queue that has had this group before. Jobs that were on their
  // way then still name that group. The workers of a removed queue stay in its latest group.
  std::optional<std::string> SuccessorOf(std::string_view group) const {
    for (const DeclaredQueue& old : former_) {
      if (!old.HasGroup(group)) continue;
      const DeclaredQueue* latest = FindQueue(queues_, old.name);
      if (latest == nullptr) latest = FindQueue(former_, old.name);
      return latest->from == old.from ? std::nullopt : std::optional(latest->Group());
    }
    return std::nullopt;
  }

  // Returns true if a queue has had this group before a change or its removal.
  bool WasDeclared(std::string_view group) const {
    return std::ranges::any_of(former_, [group](const auto& old) { return old.HasGroup(group); });
  }

  // Returns null if the group has none.
  [[gnu::always_inline]] const DeclaredQueue* Of(const routing::ShareRef& group) const {
    if (!group.IsSameRef(group_) && !queues_.empty()) Find(group);
    return queue_;
  }

 private:
  [[gnu::noinline]] void Find(const routing::ShareRef& group) const {
    group_ = group;
    queue_ = nullptr;
    for (const DeclaredQueue& queue : queues_) {
      if (queue.HasGroup(group.text())) queue_ = &queue;
    }
  }

  std::span<const DeclaredQueue> queues_;
  std::vector<DeclaredQueue> former_;  // changed or removed; the newest first
  mutable routing::ShareRef group_;
  mutable const DeclaredQueue* queue_ = nullptr;
};

}  // namespace skein::shard

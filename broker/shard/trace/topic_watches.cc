#include "broker/shard/trace/topic_watches.h"

namespace skein::trace {

TopicWatches::Lease TopicWatches::Renew(const std::string& filter, TimeMs now) {
  MutexLock lock(mutex_);
  std::erase_if(by_filter_, [now](const auto& each) { return each.second.ends_at <= now; });
  if (!by_filter_.contains(filter) && by_filter_.size() >= kMaxWatches) return {};
  Target& target = by_filter_[filter];
  if (target.watch == nullptr) {
    target.filter = filter;
    target.watch = std::make_shared<TopicWatch>(now);
  }
  const bool due = target.ends_at - now < kLeaseMs / 2;
  if (due) target.ends_at = now + kLeaseMs;
  return {std::static_pointer_cast<const TopicWatch>(target.watch), due};
}

void TopicWatches::AddTargets(TimeMs now, Targets* targets) const {
  MutexLock lock(mutex_);
  for (const auto& [filter, target] : by_filter_) {
    if (target.ends_at > now) targets->push_back(target);
  }
}

}  // namespace skein::trace

#include "broker/shard/groups/paused_groups.h"

#include <algorithm>
#include <utility>

#include "broker/shard/queues/qos0_upgrade.h"

namespace skein::shard::groups {

void PausedGroups::Pause(std::string_view group) {
  groups_.try_emplace(std::string(group));
  alarm_.SetAt(env_.now + kPollMs);
}

bool PausedGroups::IsPaused(const routing::RouteTable::SharedRoute& route) {
  if (any() && groups_.contains(route.text)) return true;
  const bool paused = std::any_of(route.shares.begin(), route.shares.end(), [&](const auto& share) {
    return routing::GroupWeight::Decode(share.weight).pausing &&
           cluster_.IsReady(share.destination);
  });
  if (paused) Pause(route.text);
  return paused;
}

bool PausedGroups::Hold(const Held& held, std::vector<std::string>* groups) {
  const size_t paused = std::erase_if(*groups, [&](const std::string& group) {
    const auto found = groups_.find(group);
    if (found == groups_.end() || !publish::IsJob(env_.options.queues, group, *held.message))
      return false;
    found->second.emplace_back(held).since = env_.now;
    if (held.number != kNoPublication) tracker_.Await(held.number);
    return true;
  });
  messages_ += paused;
  bytes_ += paused * held.message->cost();
  if (IsOverBound()) alarm_.SetNow();
  return paused > 0;
}

bool PausedGroups::IsOverBound() const {
  return messages_ >= kMostMessages || bytes_ > env_.PartOf(env_.limits.max_held_bytes);
}

PausedGroups::Messages PausedGroups::TakeDue() {
  const bool all = IsOverBound();
  Messages due;
  for (auto each = groups_.begin(); each != groups_.end();) {
    auto& [group, messages] = *each;
    const bool over = !owners_.Survey(group).sum.pausing && !tracker_.AwaitsGroup(group);
    const bool late = !messages.empty() && env_.now - messages.front().since >= kMostMs;
    if (over || all || late) {
      messages_ -= messages.size();
      for (const Held& held : messages)
        bytes_ -= held.message->cost();
      due[group] = std::exchange(messages, {});
    }
    each = over ? groups_.erase(each) : std::next(each);
  }
  if (any()) alarm_.SetAt(env_.now + kPollMs);
  return due;
}

}  // namespace skein::shard::groups

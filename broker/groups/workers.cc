#include "broker/groups/workers.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "broker/routing/group_weight.h"

namespace skein::shard::groups {

bool Workers::IsStored(const routing::SharedGroup& group) {
  if (cluster_.has_others()) {
    const NodeRoutes::View routes = env_.Routes();
    const routing::RouteTable::SharedRoute* const route = routes->FindShared(group.text());
    return route != nullptr && routing::GroupTraits::Of(route->shares).stored;
  }
  if (std::exchange(version_, subscriptions_.version()) != subscriptions_.version())
    stored_.clear();
  const auto [found, added] = stored_.try_emplace(group.id);
  if (added) {
    found->second = absl::c_any_of(group.members, [this](const routing::Subscriber& member) {
      return IsWorker(member) && sessions_[member.session].recorded();
    });
  }
  return found->second && enabled();
}

}  // namespace skein::shard::groups

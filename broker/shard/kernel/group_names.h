// The names that tenants' shared groups have inside the broker.
//
// Purpose: a tenant's group "g" is "tenant.g", so its members take nothing from a back end's group
// or declared queue "g" on the same topics. The filter's prefix keeps two tenants' groups apart.
// Thread: pure.
#pragma once

#include <string_view>

#include "broker/base/declared_queue.h"
#include "broker/shard/kernel/mount.h"

namespace skein::tenants {

inline constexpr std::string_view kGroupPrefix = "tenant.";

// Returns the name as a tenant's client knows it.
inline std::string_view OwnGroupName(std::string_view whole) {
  return whole.substr(whole.starts_with(kGroupPrefix) ? kGroupPrefix.size() : 0);
}

// Returns true if the queue is declared for the clients of the tenant with that topic prefix.
inline bool OwnsQueue(std::string_view prefix, const DeclaredQueue& queue) {
  return queue.name.starts_with(kGroupPrefix) && IsInside(prefix, queue.from);
}

}  // namespace skein::tenants

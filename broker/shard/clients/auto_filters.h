// Which filters the broker subscribes a client to.
//
// Purpose: applies all matching entries of `auto_subscribe` to a client's names. Of two entries
// with the same filter, the first sets the QoS. Thread: pure. Limits:
// AutoSubscription::kMaxFilters.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/auth/authenticator.h"
#include "broker/base/auto_subscription.h"

namespace skein::shard::clients {

struct AutoFilter {
  std::string filter;  // as the client would send it
  Qos qos = Qos::kAtMostOnce;
  std::string_view flaw;  // why the client cannot have it; empty: it can. Static storage.
};

// The grant has the client id.
std::vector<AutoFilter> AutoFiltersOf(std::span<const AutoSubscription> entries,
                                      const auth::Grant& grant);

}  // namespace skein::shard::clients

// The subscriptions of all clients, for operators. Thread: any of the API's.
#pragma once

#include <string>

#include "broker/admin/api.h"
#include "broker/admin/operations/clients.h"
#include "broker/routing/subscription_table.h"

namespace skein::admin {

ops::Subscription SubscriptionOf(const std::string& filter,
                                 const routing::SubscriptionOptions& options);

void AddSubscriptionRoutes(const ApiOptions& api, Router* router);

}  // namespace skein::admin

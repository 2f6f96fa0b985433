// Owns the parts that measure queues against their quotas, and refuse or trim.
//
// Thread: confined to the shard.
#pragma once

#include <functional>
#include <utility>

#include "broker/shard/kernel/state.h"
#include "broker/shard/queues/queues.h"
#include "broker/shard/quotas/full_portions.h"
#include "broker/shard/quotas/full_queues.h"
#include "broker/shard/quotas/quota_enforcer.h"
#include "broker/shard/quotas/tenant_queues.h"
#include "broker/shard/quotas/user_scale.h"

namespace skein::shard::queues {

class Quotas {
 public:
  Quotas(ShardState* state, Queues* queues, routes::RouteReplica* routes,
         jobs::EndedSessions* ended, clients::Lifecycle* lifecycle, UserScale::WeighRest weigh_rest,
         const std::function<bool()>& is_loading)
      : full_portions_(state->services, &queues->portions(), routes, &queues->report()),
        full_queues_(state->services, routes, &queues->report(), &full_portions_),
        scale_(state->services, std::move(weigh_rest)),
        enforcer_(state->services, &state->quota.budgets, &queues->trimmer(), ended,
                  &queues->report(), lifecycle, &scale_, is_loading),
        connector_enforcer_(state->services, &state->quota.connector_budgets, &queues->trimmer(),
                            ended, &queues->report(), lifecycle, &scale_, is_loading),
        tenants_(state->services, &queues->portions(), &queues->tenant_caps(), &queues->trimmer(),
                 ended) {}

  FullPortions& full_portions() { return full_portions_; }
  FullQueues& full_queues() { return full_queues_; }
  QuotaEnforcer& enforcer() { return enforcer_; }
  QuotaEnforcer& connector_enforcer() { return connector_enforcer_; }
  TenantQueues& tenants() { return tenants_; }

 private:
  // In the order in which they use each other.
  FullPortions full_portions_;
  FullQueues full_queues_;
  UserScale scale_;
  QuotaEnforcer enforcer_;
  QuotaEnforcer connector_enforcer_;
  TenantQueues tenants_;
};

}  // namespace skein::shard::queues

// The metrics of each tenant. Thread: any. Limits: the first kMostTenants by name.
#pragma once

#include "broker/access/tenants/registry.h"
#include "broker/admin/metrics/sheet.h"

namespace skein::metrics {

inline constexpr size_t kMostTenants = 1'000;

// registry: null before the node serves.
void AddTenants(const tenants::Registry* registry, Sheet* sheet);

}  // namespace skein::metrics

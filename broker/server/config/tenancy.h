// What in a configuration concerns tenants, apart from their own keys.
//
// Purpose: finds settings that do less among tenants than they seem to, and the names that would
// tell one customer about another. Thread: pure.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/server/config/config.h"
#include "broker/server/config/problems.h"

namespace skein::config {

void CheckTenancy(const Config& config, Problems* problems);
// Returns true if the listeners of different tenants try the same logins with it.
bool ServesSeveralTenants(const Config& config, const Authenticator& each);

// Returns the warnings that are due once the admin API has made a tenant. There are none if the
// configuration itself has tenants, since CheckTenancy() has given them.
std::vector<std::string> WarningsForFirstTenant(const Config& config);

// Returns the labels of metrics, as name and value, that stand for something of particular tenants:
// their listeners and the authenticators that only those use, and the queues, connectors and checks
// that name their topics or clients. is_tenant: whether a tenant of that name exists or has
// existed.
std::set<std::pair<std::string, std::string>> LabelsOfTenants(
    const Config& config, const std::function<bool(std::string_view)>& is_tenant);

// Returns a warning for each queue, connector, check and token file that names the tenant. They
// outlive its deletion, and would serve the next tenant of that name.
std::vector<std::string> WarningsOfRemains(const Config& config, std::string_view tenant);

}  // namespace skein::config

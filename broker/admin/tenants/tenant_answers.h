// Turns an operator's answer into a tenant's.
//
// Purpose: the answer keeps its form. A field that the TenantRoute does not show gets its empty
// value. Texts that may quote the operator's files, definitions or servers are written anew.
// Thread: pure.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/tenants/tenant_routes.h"

namespace skein::admin {

struct AskingTenant {
  std::string name;
  std::string topic_prefix;

  // Returns the parts of the filters that lie in the tenant's topics.
  std::vector<std::string> PartsOf(const std::vector<std::string>& filters) const;
};

// `answer` has the declared type `type`.
void ShowToTenant(const AskingTenant& tenant, const TenantRoute& route, const ops::Type& type,
                  ops::Json* answer);

}  // namespace skein::admin

// What a tenant's token may ask, and what it is shown.
//
// Purpose: one table. Invariant: a route, a parameter or a field that the table does not name is
// closed to tenants, so a new one cannot leak. Thread: constants.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/operations/operation.h"

namespace skein::admin {

// How the TenantGateway keeps a parameter inside the tenant. "Always" means also if it is not
// given.
enum class Narrowing : uint8_t {
  kClientId,  // gets the tenant's prefix
  kUserName,  // likewise
  kIdPrefix,  // likewise, always
  kTenant,    // always becomes the tenant's name
  kOwnName,   // must be the tenant's name
  kFilter,    // always inside the tenant's topics
  kStream,    // must have topics of the tenant
  kCursor,    // names nodes, so it is sealed; so are `next` and `last` of the answer
};

struct NarrowedParameter {
  std::string_view name;
  Narrowing how;
};

struct TenantRoute {
  std::string_view operation;                    // its name
  std::string_view parameters;                   // passed as they are; separated by blanks
  std::vector<NarrowedParameter> narrowed = {};  // the other parameters
  std::string fields = {};                       // of the answer, at any depth; separated by blanks
  // The text of a 404. Empty: the handler itself keeps to Request::tenant, also in its refusals.
  std::string_view missing = {};

  bool Passes(std::string_view parameter) const;
  bool Shows(std::string_view field) const;
};

// Returns null if a tenant's token may not ask it.
const TenantRoute* TenantRouteOf(const ops::Endpoint& endpoint);

}  // namespace skein::admin

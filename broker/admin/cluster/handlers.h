// The handlers of this folder that api.h does not name.
//
// Thread: the handlers run on any of the API's. Life: `api` and `gate` outlive the router.
#pragma once

#include "broker/admin/api.h"

namespace skein::admin {

// The operations of operations/status.h.
void AddNodeStatusRoutes(const ApiOptions& api, const Gate& gate, Router* router);
// Partitions and routes.
void AddPlacementRoutes(const ApiOptions& api, Router* router);
// Drain, leave, remove and finalize.
void AddMembershipRoutes(const ApiOptions& api, Router* router);

}  // namespace skein::admin

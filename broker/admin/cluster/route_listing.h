// GET /api/v1/routes: where messages go.
//
// Purpose: a node lists the routes whose text it has. If it has keyed routes too, every node adds
// the routes of its own sessions. Thread: any of the API's. Limits: `limit` rows from each node.
#pragma once

#include "broker/admin/api.h"

namespace skein::admin {

Reply ShowRoutes(const ApiOptions& api, const Request& request);

}  // namespace skein::admin

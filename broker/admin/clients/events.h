// The latest events of all clients, for operators. Thread: any of the API's.
#pragma once

#include "broker/admin/api.h"

namespace skein::admin {

void AddEventRoutes(const ApiOptions& api, Router* router);

}  // namespace skein::admin

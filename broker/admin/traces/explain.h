// Explains what would become of a message that is published now.
//
// Purpose: each node judges its own receivers; the node that was asked also runs the checks and
// rules. docs/troubleshooting.md says what the answer means. Thread: any of the API's. Limits:
// those of inspect::ExplainQuery.
#pragma once

#include "broker/admin/api.h"

namespace skein::admin {

void AddExplainRoute(const ApiOptions& api, Router* router);

}  // namespace skein::admin

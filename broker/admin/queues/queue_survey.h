// The declared queues of the whole cluster.
//
// Purpose: one node stores a queue, and every node may have its workers; this adds the parts up.
// Thread: any of the API's. Limits: kMostRows workers.
#pragma once

#include <string>

#include "broker/admin/api.h"
#include "broker/admin/operations/queues.h"
#include "broker/admin/queues/work_queues.h"

namespace skein::admin {

// The report is empty if the API has no port to the queues.
absl::StatusOr<shard::inspect::WorkQueueReport> ReportOnQueues(
    const ApiOptions& api, const shard::inspect::WorkQueueQuery& query);

// Returns one queue with its workers. `asked` is the operator's request. NotFound: no node knows
// it.
absl::StatusOr<ops::WorkQueue> SurveyQueue(const ApiOptions& api, const Request& asked,
                                           const std::string& name);

// The error for a queue that no node stores now.
Response QueueNotServed(const ops::WorkQueue& queue);
Response QueueIsAway();

void AddQueueSurveyRoutes(const ApiOptions& api, Router* router);

}  // namespace skein::admin

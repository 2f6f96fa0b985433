// The declared queues of the whole cluster, as JSON.
//
// Purpose: one node stores a queue, and every node may have its workers; this adds the parts up.
// Thread: any of the API's. Limits: kMostRows workers. Errors: a node of an older release reports
// only the jobs that wait in its queues, and counts as silent.
#pragma once

#include <string>

#include "broker/admin/api.h"
#include "broker/admin/queues/work_queues.h"

namespace skein::admin {

namespace inspect = shard::inspect;

// The report is empty if the API has no port to the queues.
absl::StatusOr<inspect::WorkQueueReport> ReportOnQueues(const ApiOptions& api,
                                                        const inspect::WorkQueueQuery& query);

// Returns this node's part of all queues. With a name, it has only that queue, and its workers.
Reply QueuesOfNode(const ApiOptions& api, const std::string& name);

// `asked` is the operator's request. Returns {"queues": [...], "silent_nodes": [...]}.
Json SurveyQueues(const ApiOptions& api, const Request& asked);
// Returns one queue with "worker_list" and "silent_nodes". NotFound: no node knows it.
absl::StatusOr<Json> SurveyQueue(const ApiOptions& api, const Request& asked,
                                 const std::string& name);

// Returns another request of the same operator. `name` replaces the {} in the path.
Request RequestAbout(const Request& asked, const char* method, const char* path,
                     const std::string& name);

}  // namespace skein::admin

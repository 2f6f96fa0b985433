// Finds the jobs of a declared queue on this node.
//
// Purpose: walks through each JobSource. Thread: any of the API's. Limits: those of a MessageWalk
// for each source; each shard names kMostRows jobs that leave the queue first.
#pragma once

#include <string>

#include "broker/admin/api.h"
#include "broker/admin/queues/job_pages.h"

namespace skein::admin {

// The client id of the queue's session, or of that of its dead letters.
std::string SessionOfQueue(const std::string& name, JobList list);

Result<ops::JobsOfNode> FindOwnJobs(const ApiOptions& api,
                                    const ops::JobListOperation::Parameters& asked, JobList list);

}  // namespace skein::admin

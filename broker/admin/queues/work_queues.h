// The port to this node's part of the declared queues.
//
// Purpose: what the requests below /api/v1/queues need beyond StoredMessages. Owner: cmd/. Thread:
// any of the API's. Errors: Unavailable if the node is busy, or the queue is moving.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "broker/shard/inspect/work_queue_scan.h"

namespace skein::admin {

class WorkQueues {
 public:
  struct Letters {
    uint64_t most = 0;  // of the oldest ones
    uint64_t only = 0;  // not 0: just the one with this sequence
  };

  virtual ~WorkQueues() = default;

  virtual absl::StatusOr<shard::inspect::WorkQueueReport> Report(
      const shard::inspect::WorkQueueQuery& query) = 0;
  // Begins to replay dead letters, and returns their number. NotFound: this node does
  // not have the queue.
  virtual absl::StatusOr<uint64_t> Replay(const std::string& name, Letters letters) = 0;
  // Begins to delete the queue's jobs that wait with this node's workers.
  virtual absl::Status Purge(const std::string& name) = 0;
};

}  // namespace skein::admin

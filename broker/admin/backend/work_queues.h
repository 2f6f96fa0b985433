// This node's declared queues as the admin API sees them.
//
// Purpose: asks the shards, and puts their parts together. Thread: any of the admin API's. Limits:
// see shards.h.
#pragma once

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/queues/work_queues.h"

namespace skein::admin {

class AdminWorkQueues final : public WorkQueues {
 public:
  explicit AdminWorkQueues(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<shard::inspect::WorkQueueReport> Report(
      const shard::inspect::WorkQueueQuery& query) override;
  absl::StatusOr<uint64_t> Replay(const std::string& name, Letters letters) override;
  absl::Status Purge(const std::string& name) override;

 private:
  BrokerSource& node_;
};

}  // namespace skein::admin

// This node's streams as the admin API sees them.
//
// Purpose: asks the shards. Thread: any of the admin API's. Limits: see shards.h.
#pragma once

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/stored/stream_source.h"

namespace skein::admin {

class AdminStreams final : public StreamSource {
 public:
  explicit AdminStreams(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<Report> Survey() override;
  absl::StatusOr<std::shared_ptr<shard::streams::Look>> Read(
      const std::string& name, const shard::streams::LookQuery& query) override;
  absl::Status BeginReplay(const std::string& target, const session::StreamReader& replay) override;
  absl::Status CancelReplay(const std::string& target, const std::string& name) override;

 private:
  BrokerSource& node_;
};

}  // namespace skein::admin

// This node's stored messages as the admin API sees them.
//
// Purpose: reaches queues and streams by way of the shards, and reads the retained store.
// Thread: any of the admin API's. Limits: see shards.h; kReadMs for a batch of retained messages,
// which a slow disk makes short.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/stored/stored_messages.h"

namespace skein::admin {

class AdminStoredMessages final : public StoredMessages {
 public:
  static constexpr TimeMs kReadMs = 1'000;

  explicit AdminStoredMessages(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<QueueBatch> ReadQueue(const std::string& client_id, QueuePosition from,
                                       size_t most) override;
  absl::StatusOr<RetainedBatch> ReadRetained(const std::string& filter,
                                             const std::string& after_topic, size_t most) override;
  absl::Status Withdraw(const std::string& client_id, const std::string& message_id,
                        bool force) override;
  absl::StatusOr<shard::inspect::PendingReport> ScanPending(
      size_t part, const shard::inspect::PendingQuery& query) override;
  absl::Status RemoveRetained(const std::vector<std::string>& topics) override;
  absl::StatusOr<StreamsReport> SurveyStreams() override;
  absl::StatusOr<std::shared_ptr<shard::streams::Look>> ReadStream(
      const std::string& name, const shard::streams::LookQuery& query) override;
  absl::StatusOr<std::vector<ReaderLag>> ListReaders(const std::string& stream) override;
  absl::StatusOr<std::shared_ptr<const shard::streams::Erasure>> EraseFromStream(
      const shard::streams::ErasureOrder& order) override;
  absl::Status SetReplay(const std::string& target, const session::StreamReader& replay) override;

 private:
  BrokerSource& node_;
};

}  // namespace skein::admin

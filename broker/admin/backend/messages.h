// Publishes for the admin API, by way of a shard.
//
// Thread: any of the admin API's. Errors: as Messages has them.
#pragma once

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/messages/messages.h"

namespace skein::admin {

class AdminMessages final : public Messages {
 public:
  explicit AdminMessages(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<ops::Published> Publish(const mqtt::Message::Init& message) override;

  // Publishes an empty retained message to each topic.
  absl::Status Remove(const std::vector<std::string>& topics);

 private:
  BrokerSource& node_;
};

}  // namespace skein::admin

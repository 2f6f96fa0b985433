// Messages as the admin API sees them.
//
// Purpose: reads retained messages, publishes and removes by way of a shard. Thread: any of the
// admin API's. Limits: kReadMs for a page; a slow disk makes it short. Errors: as Messages
// has them.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/backend/broker_source.h"
#include "broker/admin/messages/messages.h"

namespace skein::admin {

class AdminMessages final : public Messages {
 public:
  static constexpr TimeMs kReadMs = 1'000;

  explicit AdminMessages(BrokerSource* node) : node_(*node) {}

  absl::StatusOr<RetainedPage> Retained(const std::string& filter, const std::string& after,
                                        size_t limit) override;
  absl::StatusOr<Published> Publish(const mqtt::Message::Init& message) override;
  absl::Status Remove(const std::vector<std::string>& topics) override;

  // Retains on all nodes what the broker keeps for itself; durable here on return.
  absl::Status Keep(const mqtt::Message::Init& message);

 private:
  BrokerSource& node_;
};

}  // namespace skein::admin

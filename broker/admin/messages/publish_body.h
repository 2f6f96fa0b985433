// The body of POST /api/v1/publish as a message.
//
// Purpose: refuses what a client could not send, and turns the MQTT 5 properties into what a
// message carries. Thread: pure. Errors: InvalidArgument says which field is wrong and what is
// allowed.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "broker/admin/operations/connectors.h"
#include "broker/mqtt/message.h"

namespace skein::admin {

// Owns what the views of init() point to.
struct PublishBody {
  std::string topic;
  std::string properties;
  std::string payload;
  Qos qos = Qos::kAtLeastOnce;
  bool retain = false;
  uint32_t expiry_seconds = mqtt::Message::kNoExpiry;

  mqtt::Message::Init init() const;
};

// any_topic: the broker's own, too; for a message that is not published.
absl::StatusOr<PublishBody> ReadPublish(const ops::Publish& body, bool any_topic = false);
// The same for a message that is only tried, with its publisher.
absl::StatusOr<mqtt::MessagePtr> ReadTrialMessage(const ops::TrialMessage& body);

// Refuses a text that is no MQTT string. `field` names it in the error.
absl::Status CheckTrialText(std::string_view field, const std::string& text);

}  // namespace skein::admin

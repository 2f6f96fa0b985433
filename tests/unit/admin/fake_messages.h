// The messages of a node, as a test wants them. Thread: the test's.
#pragma once

#include "broker/admin/messages/messages.h"

namespace skein::admin {

class FakeMessages final : public Messages {
 public:
  absl::StatusOr<ops::Published> Publish(const mqtt::Message::Init& message) override {
    published = mqtt::Message::Make(message);
    return answer;
  }

  absl::StatusOr<ops::Published> answer = ops::Published();
  mqtt::MessagePtr published;
};

}  // namespace skein::admin

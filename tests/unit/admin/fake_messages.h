// The messages of a node, as a test wants them. Thread: the test's.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/messages/messages.h"

namespace skein::admin {

class FakeMessages final : public Messages {
 public:
  absl::StatusOr<RetainedPage> Retained(const std::string&, const std::string&, size_t) override {
    return RetainedPage();
  }
  absl::StatusOr<Published> Publish(const mqtt::Message::Init& message) override {
    published = mqtt::Message::Make(message);
    return Published{true};
  }
  absl::Status Remove(const std::vector<std::string>&) override { return absl::OkStatus(); }

  mqtt::MessagePtr published;
};

}  // namespace skein::admin

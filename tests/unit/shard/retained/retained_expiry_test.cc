// The pace at which expired retained messages give their room back.
#include <string>

#include "gtest/gtest.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard::retained {
namespace {

TEST(RetainedExpiryTest, TwentyThousandGoInASecondASliceAtATime) {
  Node node;
  for (int number = 0; number < 20'000; ++number) {
    const std::string topic = std::to_string(number);
    mqtt::Message::Init init{.topic = topic, .payload = "x", .received_at = node.now()};
    init.expiry_seconds = 1;
    node.retained().Put(mqtt::Message::Make(init));
  }
  node.Sneak(2'000);
  node.Beat(0);
  node.Settle();
  EXPECT_EQ(node.retained().stats().messages, 19'000U);
  for (int step = 0; step < 99; ++step)
    node.Advance(10);
  EXPECT_EQ(node.retained().stats().messages, 0U);
}

}  // namespace
}  // namespace skein::shard::retained

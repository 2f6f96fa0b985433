// Messages that stay in flight hold up no others, and do not take the place of newer ones.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

enum class Interruption : uint8_t { kNone, kOffline, kRestart, kHandOver, kFailover };

// The device's session is on node 1, and its copy on node 2.
class DropOldestTest : public testing::TestWithParam<Interruption> {
 protected:
  DropOldestTest() {
    options_.copies = 2;
    options_.limits.queue_drop = QueueDrop::kOldest;
  }

  static void Interrupt(QueueScene* scene) {
    Node& node = scene->node();
    if (GetParam() != Interruption::kNone) scene->Leave("device");
    if (GetParam() == Interruption::kRestart) node.Crash();
    if (GetParam() == Interruption::kHandOver)
      node.Give(node.PartitionOf(scene->IdOf("device")), 2);
    if (GetParam() == Interruption::kFailover) {
      node.Kill(1);
      node.Advance(100);
      node.Advance(100);
      EXPECT_EQ(node.OwnerOf(node.PartitionOf(scene->IdOf("device"))), 2);
      node.Revive(1);  // the device connects there
    }
    for (int i = 0; i < 10; ++i)
      node.Advance(1'000);
  }
  static std::vector<int> Joined(std::vector<int> first, const std::vector<int>& second) {
    first.insert(first.end(), second.begin(), second.end());
    return first;
  }

  NodeOptions options_ = ThreeNodes();
};

TEST_P(DropOldestTest, MessagesInFlightDoNotCount) {
  options_.limits.max_queued_messages = 10;
  QueueScene scene(options_);
  scene.Listen({.id = "device", .filter = "set", .shard = 2, .window = 30});
  scene.Publish({"set", 30});
  Interrupt(&scene);
  scene.Publish({"set", 30});
  EXPECT_EQ(scene.Drain("device"), Joined(Numbers(1, 30), Numbers(51, 60)));
  scene.Leave("device");
  scene.Publish({"set", 30});
  EXPECT_EQ(scene.Drain("device"), Numbers(81, 90));
}

TEST_P(DropOldestTest, TheNewestWaitsWhenMessagesInFlightFillTheBytes) {
  options_.limits.max_queued_bytes = 4'000;
  QueueScene scene(options_);
  scene.Listen({"device", "set", 2});
  scene.Publish({"set", 4});
  Interrupt(&scene);
  scene.Publish({"set", 30});
  EXPECT_EQ(scene.Drain("device"), Joined(Numbers(1, 4), {34}));
}

TEST_P(DropOldestTest, ALargeMessageDisplacesManySmallOnes) {
  options_.limits.max_queued_bytes = 40'000;
  QueueScene scene(options_);
  scene.Listen({"device", "set", 2});
  scene.Publish({.topic = "set", .count = 300, .payload_bytes = 4});
  Interrupt(&scene);
  scene.Publish({.topic = "set", .payload_bytes = 35'000});
  EXPECT_LE(scene.session("device").held_bytes(), 40'000U);
  EXPECT_EQ(scene.Drain("device").back(), 301);
}

INSTANTIATE_TEST_SUITE_P(Interruptions, DropOldestTest,
                         testing::Values(Interruption::kNone, Interruption::kOffline,
                                         Interruption::kRestart, Interruption::kHandOver,
                                         Interruption::kFailover));

TEST(UnacknowledgedTest, AcknowledgedMessagesBehindItAreNotDroppedAgain) {
  NodeOptions options;
  options.limits.max_queued_messages = 1;
  options.limits.queue_drop = QueueDrop::kOldest;
  Transcript(options).Play(R"(
    s> connect keep expiry=100
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    p> connect
    p< connack
    p> publish 1 t skipped q2 + publish 2 t taken q1
    p< pubrec 1
    p< puback 2
    s< publish t skipped q2 #1
    s< publish t taken q1 #2
    s> puback 2
    s drops
    p> publish 3 t older q1 + publish 4 t newer q1
    p< puback 3
    p< puback 4
    s> connect keep expiry=100
    s< connack present
    s< publish t skipped q2 #1 dup
    s< publish t newer q1 #3
  )");
}

TEST(UnacknowledgedTest, RetainedQos0BehindItDoesNotFillTheWindow) {
  Transcript().Play(R"(
    s> connect keep expiry=100 rm=2
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    p> connect
    p< connack
    p> publish 1 t skipped q1 retain
    p< puback 1
    s< publish t skipped q1 #1
    p> publish - t a retain + publish - t b retain + publish - t c retain
    s< publish t a
    s< publish t b
    s< publish t c
    p> publish 2 t next q1
    p< puback 2
    s< publish t next q1 #5
    crash
    s> connect keep expiry=100 rm=2
    s< connack present
    s< publish t skipped q1 #1 dup
    s< publish t c
    s< publish t next q1 #5 dup
  )");
}

}  // namespace
}  // namespace skein::shard::publish

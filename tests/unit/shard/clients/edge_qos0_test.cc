// Nobody answers QoS 0, so it always takes the path through the owner, and no other message passes
// it on the short path.
#include <gtest/gtest.h>

#include <random>

#include "tests/support/rounds.h"
#include "tests/unit/shard/clients/relayed_device.h"

namespace skein::shard::clients {
namespace {

TEST(EdgeQos0Test, OtherTopicsKeepTheirPermit) {
  RelayedDevice test;
  test.Play("d> publish - t/a x\n s< publish t/a x");
  for (int i = 0; i < 3; ++i)
    test.Play("d> publish 2 nobody x q1\n d< puback 2 0x10");
  EXPECT_EQ(test.routed(), 2U);
}

TEST(EdgeQos0Test, ItsTopicHasNoPermitForTheRestOfTheConnection) {
  RelayedDevice test;
  test.Play("d> publish 2 nobody x q1\n d< puback 2 0x10");
  EXPECT_EQ(test.routed(), 1U);
  test.Play("d> publish - nobody x");
  for (int i = 0; i < 3; ++i)
    test.Play("d> publish 2 nobody x q1\n d< puback 2 0x10");
  EXPECT_EQ(test.routed(), 1U);
  test.Play(R"(
    d> disconnect
    d< closed
    n> connect keep expiry=100 at=0 id=@d1
    n< connack present
    n> publish 1 nobody x q1
    n< puback 1 0x10
    n> publish 2 nobody x q1
    n< puback 2 0x10
  )");
  EXPECT_EQ(test.routed(), 2U);
}

TEST(EdgeQos0Test, NoRoutedMessageOvertakesIt) {
  RelayedDevice().Play(R"(
    hold mail
    d> publish - t/a early
    d> publish 2 nobody x q1
    mail 0 1
    mail 1 0
    d< puback 2 0x10
    d> publish 3 t/a late q1
    mail 0 2
    release mail
    s< publish t/a early
    s< publish t/a late q1 #2
    d< puback 3
  )");
}

TEST(EdgeQos0Test, TheWillFollowsIt) {
  RelayedDevice().Play(R"(
    hold mail
    d> publish - t/a early
    d drops
    mail 0 1
    release mail
    s< publish t/a early
    s< publish t/will gone
  )");
}

// The device sends numbered messages of all kinds, while links and disks work in random order. The
// first half has no QoS 0, so that the edge routes some of it.
void PublishAtRandom(Node* node, int count, std::mt19937* random) {
  const auto draw = [random](uint32_t range) { return static_cast<ShardId>((*random)() % range); };
  node->mail_runs = node->disk_runs = false;
  for (int number = 0; number < count; ++number) {
    const std::string payload = std::to_string(number);
    testing_support::PublishOptions publish{.topic = "t/a", .payload = payload};
    publish.qos = static_cast<Qos>(number >= count / 2 && draw(3) > 0 ? 0 : 1 + (draw(4) / 3));
    publish.retain = draw(6) == 0;
    publish.packet_id = static_cast<PacketId>(2 + number);
    node->Feed(RelayedDevice::kDeviceLink, testing_support::EncodePublish(publish));
    if (number >= count / 2 && draw(4) == 0)
      node->Feed(RelayedDevice::kDeviceLink, testing_support::EncodePublish({.topic = "nobody"}));
    for (int steps = 1 << draw(8); steps > 1; --steps) {
      const ShardId from = draw(3);
      const ShardId to = draw(3);
      from == to ? node->MakeDurable(to) : node->DeliverMail(from, to, 1 + draw(4));
    }
  }
}

TEST(EdgeQos0Test, NothingIsLostAndOnlyQos0OvertakesAnotherQos) {
  constexpr int kMessages = 40;
  constexpr uint64_t kSeeds = test::Steps(200);
  uint64_t routed = 0;
  for (uint32_t seed = 0; seed < kSeeds; ++seed) {
    RelayedDevice test;
    Node& node = test.node();
    std::mt19937 random(seed);
    PublishAtRandom(&node, kMessages, &random);
    node.Close(RelayedDevice::kDeviceLink);
    node.mail_runs = node.disk_runs = true;
    node.Settle();
    std::string_view output = node.link(RelayedDevice::kSubscriberLink).output;
    int last = -1;
    int last_acknowledged = -1;
    int count = 0;
    while (const auto got = testing_support::TakeServerPacket(&output, mqtt::ProtocolVersion::k5)) {
      if (got->topic != "t/a") continue;
      const int number = std::stoi(got->payload);
      ASSERT_GT(number,
                got->qos == Qos::kAtMostOnce ? last : std::exchange(last_acknowledged, number))
          << seed;
      last = std::max(last, number);
      ++count;
    }
    ASSERT_EQ(count, kMessages) << seed;
    routed += test.routed();
  }
  EXPECT_GT(routed, kSeeds);
}

}  // namespace
}  // namespace skein::shard::clients

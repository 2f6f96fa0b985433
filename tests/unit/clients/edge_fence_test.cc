// QoS 0 at the edge: no answer tells that a message has arrived, so a change of path needs a fence.
#include <gtest/gtest.h>

#include <random>

#include "absl/strings/str_cat.h"
#include "tests/support/rounds.h"
#include "tests/unit/clients/relayed_device.h"

namespace skein::shard::clients {
namespace {

// The message is still on its way from the edge to the subscriber's node.
constexpr char kUnderWay[] = "hold mail\n d> publish - t/a early\n";
// All links but that one carry their mail.
constexpr char kDetour[] = "\nmail 0 1\n mail 1 0\n mail 0 1\n mail 1 2\n";

TEST(EdgeFenceTest, AQos0MessageCrossesOneLinkAndGetsNoAnswer) {
  RelayedDevice test;
  int crossings = 0;
  test.node().on_mail = [&](ShardId /*from*/, ShardId /*to*/, Mail* /*mail*/) {
    return ++crossings > 0;
  };
  test.Play("d> publish - t/a x\n s< publish t/a x");
  EXPECT_EQ(crossings, 1);
}

TEST(EdgeFenceTest, Qos0AloneEarnsAPermitAndKeepsTheClientAlive) {
  RelayedDevice test;
  test.Play("d> publish - state on retain");
  for (int i = 0; i < 5; ++i)
    test.Play("d> publish - t/a x\n s< publish t/a x\n wait 200\n wait 1800");
  EXPECT_EQ(test.routed(), 4U);
}

TEST(EdgeFenceTest, NoPermitLeavesWhileTheOwnersQos0IsUnderWay) {
  RelayedDevice().Play(R"(
    hold mail
    d> publish - t/a early retain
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

TEST(EdgeFenceTest, AMessageForTheOwnerWaitsForTheFenceButNotForTheDisk) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play(absl::StrCat(kUnderWay, "d> publish - t/a late retain", kDetour, R"(
    d> ping
    mail 0 1
    mail 1 0
    d< pingresp
    release mail
    s< publish t/a early
    s< publish t/a late
  )"));
  EXPECT_EQ(test.routed(), 2U);
}

TEST(EdgeFenceTest, TheWillFollowsQos0) {
  RelayedDevice test;
  test.Play(absl::StrCat(kUnderWay, "d drops", kDetour, R"(
    release mail
    s< publish t/a early
    s< publish t/will gone
  )"));
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeFenceTest, TheWillFollowsQos0IfTheLinkToTheOwnerBreaks) {
  RelayedDevice({.nodes = 3, .fixed = true})
      .Play(absl::StrCat(kUnderWay, "part 0 1\n join 0 1", kDetour, R"(
        release mail
        d< closed
        s< publish t/a early
        s< publish t/will gone
      )"));
}

TEST(EdgeFenceTest, ATransientTakeoverWaitsForWhatPrecedesTheDisconnect) {
  RelayedDevice test;
  test.Play(absl::StrCat(kUnderWay, R"(
    d> publish - t/a late retain + disconnect
    d drops
    mail 0 1
    n> connect at=1 id=@d1
    release mail
    s< publish t/a early
    s< publish t/a late
    n< connack
    n drops
    n> connect keep expiry=100 at=1 id=@d1
    n< connack
  )"));
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeFenceTest, NoWillFollowsADisconnectThatWaits) {
  for (const char* const end : {"wait 4000", "part 0 1\n wait 4000",
                                "n> connect at=2 id=@d1\n mail 2 1\n wait 1500\n n< connack"}) {
    RelayedDevice({.nodes = 3, .fixed = true})
        .Play(absl::StrCat(kUnderWay,
                           "d> publish - state off retain + disconnect\n d drops\n mail 0 1\n", end,
                           "\n release mail\n s< publish t/a early\n wait 4000"));
  }
}

TEST(EdgeFenceTest, AProtocolErrorBeforeTheDisconnectKeepsTheWill) {
  RelayedDevice().Play(absl::StrCat(kUnderWay, R"(
    d> publish - t/# x + disconnect
    d drops
    release mail
    s< publish t/a early
    s< publish t/will gone
  )"));
}

TEST(EdgeFenceTest, AFenceEndsWithItsLink) {
  RelayedDevice test({.nodes = 3, .fixed = true});
  test.Play(absl::StrCat(kUnderWay, R"(
    d> publish 2 $other x q1
    part 0 2
    release mail
    d< puback 2 0x10
  )"));
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeFenceTest, AClientThatKeepsChangingItsPathCausesFewFences) {
  RelayedDevice test;
  int answers = 0;
  test.node().on_mail = [&](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
    answers += std::holds_alternative<PublishDone>(*mail) ? 1 : 0;
    return true;
  };
  for (int i = 0; i < 3'000; ++i)
    test.Play(
        absl::StrCat("d> publish - t/a x", i % 3 == 2 ? " retain" : "", "\ns< publish t/a x"));
  EXPECT_GT(answers, 0);
  EXPECT_LT(answers, 300);
}

TEST(EdgeFenceTest, AFloodIsRoutedInSeveralTurns) {
  RelayedDevice test;
  std::string flood;
  for (int i = 0; i < 4'000; ++i)
    flood +=
        testing_support::EncodePublish({.topic = "nobody", .payload = std::string(1'000, 'x')});
  test.node().link(RelayedDevice::kDeviceLink).input = flood;
  test.node().SetReading(RelayedDevice::kDeviceLink, true);  // raises the event
  test.node().Step(0);
  EXPECT_GT(test.routed(), 0U);
  EXPECT_LT(test.routed(), 1'000U);
  test.node().Settle();
  EXPECT_EQ(test.routed(), 4'000U);
}

TEST(EdgeFenceTest, Qos0ForAQueueTakesTheOwnersPath) {
  NodeOptions options{.nodes = 3};
  options.queue_rules.emplace_back().queue_qos0 = true;
  RelayedDevice test(options);
  test.Play("d> publish - nobody x\n d> publish - t/a x\n s< publish t/a x");
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeFenceTest, Qos0PassesAFullQueueThatRefusesQos1) {
  NodeOptions options{.nodes = 3};
  options.queue_rules = {{"", "", 20, 0, QueueRule::Drop::kDefault, QueueRule::WhenFull::kRefuse}};
  RelayedDevice test(options);
  test.Play("s> puback 1\n s drops");
  for (int i = 0; i < 20; ++i)
    test.Play("d> publish 2 t/a x q1\n d< puback 2\n wait 100");
  test.Play("w> connect at=2\n w< connack\n w> subscribe 1 #\n w< suback 1 0x00");
  const uint64_t routed = test.routed();
  for (int i = 0; i < 3; ++i) {
    test.Play(R"(
      d> publish - other x
      w< publish other x
      d> publish - other y + publish - t/a z + publish 2 t/a refused q1
      w< publish other y
      w< publish t/a z
      d< puback 2 0x97
      wait 200
    )");
  }
  EXPECT_GE(test.routed(), routed + 3);
}

// The device sends numbered messages of all kinds, while links and disks work in random order.
void PublishAtRandom(Node* node, int count, std::mt19937* random) {
  const auto draw = [random](uint32_t range) { return static_cast<ShardId>((*random)() % range); };
  node->mail_runs = node->disk_runs = false;
  for (int number = 0; number < count; ++number) {
    const std::string payload = std::to_string(number);
    testing_support::PublishOptions publish{.topic = "t/a", .payload = payload};
    publish.qos = static_cast<Qos>(draw(3) > 0 ? 0 : 1 + (draw(4) / 3));
    publish.retain = draw(6) == 0;
    publish.packet_id = static_cast<PacketId>(2 + number);
    node->Feed(RelayedDevice::kDeviceLink, testing_support::EncodePublish(publish));
    if (draw(4) == 0)
      node->Feed(RelayedDevice::kDeviceLink, testing_support::EncodePublish({.topic = "nobody"}));
    for (int steps = 1 << draw(8); steps > 1; --steps) {
      const ShardId from = draw(3);
      const ShardId to = draw(3);
      from == to ? node->MakeDurable(to) : node->DeliverMail(from, to, 1 + draw(4));
    }
  }
}

TEST(EdgeFenceTest, NothingIsLostAndOnlyQos0OvertakesAnotherQos) {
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
  EXPECT_GT(routed, kSeeds * 5 / 2);
}

}  // namespace
}  // namespace skein::shard::clients

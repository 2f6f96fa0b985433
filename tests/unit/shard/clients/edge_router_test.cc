#include "broker/shard/clients/edge_router.h"

#include <gtest/gtest.h>

#include "broker/access/auth/access_rules.h"
#include "broker/shard/inspect/client_scan.h"
#include "tests/unit/shard/clients/relayed_device.h"

namespace skein::shard::clients {
namespace {

std::shared_ptr<const auth::AccessRules> RulesThatAllow(std::vector<std::string> filters) {
  auth::Rule rule;
  rule.allow = true;
  rule.actions = auth::kAllActions;
  rule.filters = std::move(filters);
  auto rules = std::make_shared<auth::AccessRules>(false);
  EXPECT_TRUE(rules->Add(rule).ok());
  return rules;
}

TEST(EdgeRouterTest, APublishDoesNotCrossToTheOwnerAndItsPubackWaitsForTheDisk) {
  RelayedDevice test;
  test.node().on_mail = [](ShardId from, ShardId to, Mail* /*mail*/) {
    EXPECT_TRUE(from != 1 && to != 1);
    return true;
  };
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d> publish 3 nobody third q1
    disk 2
    d< puback 2
    d< puback 3 0x10
  )");
}

TEST(EdgeRouterTest, ARateOrStickyGroupsKeepTheOwnerInThePath) {
  for (const NodeOptions& options :
       {NodeOptions{.nodes = 3, .publish_rate = 100},
        NodeOptions{.nodes = 3, .shares = {.usual = ShareStrategy::kSticky}}}) {
    RelayedDevice test(options);
    test.Play(R"(
      d> publish 2 t/a second q1
      s< publish t/a second q1 #2
      d< puback 2
    )");
    EXPECT_EQ(test.routed(), 0U);
  }
}

TEST(EdgeRouterTest, ATopicsRateKeepsOnlyThatTopicOnTheOwnersPath) {
  NodeOptions options{.nodes = 3};
  TopicLimit& limit = options.topic_limits.emplace_back();
  limit.filter = "limited/#";
  limit.publish_rate = 100;
  RelayedDevice test(options);
  for (const std::string topic : {"nobody", "limited/a", "limited/a"}) {
    test.Play("d> publish 2 " + topic + " x q1\n d< puback 2 0x10");
    EXPECT_EQ(test.routed(), 1U);
  }
}

TEST(EdgeRouterTest, AMessageForTheOwnerWaitsForThoseThatTheEdgeHasRouted) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d> publish 3 t/a third q1 retain
    d> publish 4 t/a fourth q1
    release disk
    s< publish t/a third q1 #3
    s< publish t/a fourth q1 #4
    d< puback 2
    d< puback 3
    d< puback 4
  )");
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeRouterTest, APermitThatHasCrossedAMessageIsVoid) {
  RelayedDevice test;
  test.Play(R"(
    d> publish 9 state ends-the-permit q1 retain
    d< puback 9 0x10
    hold mail
    d> publish 2 nobody x q1
    mail 0 1
    d> publish 3 t/a second q1
    mail 1 0
    d< puback 2 0x10
    d> publish 4 t/a third q1
    mail 0 2
    release mail
    s< publish t/a second q1 #2
    s< publish t/a third q1 #3
    d< puback 3
    d< puback 4
  )");
}

TEST(EdgeRouterTest, PingsQos0AndDisconnectDoNotWait) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d> ping
    d< pingresp
    d> publish - t/a quick
    s< publish t/a quick
    d> disconnect
    d drops
    release disk
    wait 5000
  )");
}

TEST(EdgeRouterTest, ALastMessageAndDisconnectRepeatNothing) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d> publish 3 t/state offline q1 retain
    d> disconnect
    s< publish t/state offline q1 #3
    d drops
    release disk
    wait 5000
  )");
}

TEST(EdgeRouterTest, ADisconnectBehindALargePacketDoesNotWait) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d> publish 3 nobody bytes:100000 q1
    d> disconnect
    d< puback 3 0x10
  )");
  EXPECT_FALSE(test.node().session(shard::IdOf(1, "d"))->connected());
}

TEST(RelayedPauseTest, InputThatArrivesDuringAShortPauseIsRead) {
  RelayedDevice test(
      {.nodes = 3, .limits = {.max_match_steps = 16}, .shares = {.usual = ShareStrategy::kSticky}});
  std::string burst = "publish - nobody x";
  for (int i = 0; i < 24; ++i) {
    burst += " + publish - nobody x";
    test.Play("hold mail\n d> " + burst + "\n d> ping\n release mail\n d< pingresp");
  }
  EXPECT_GT(test.node().stats(1).reads_paused.value(), 0U);
}

TEST(RelayedResetTest, EndsAClientThatHasNoCredit) {
  RelayedDevice test;
  test.Play(R"(
    hold mail
    d> publish - nobody bytes:300000
    d drops
  )");
  EXPECT_EQ(test.node().core(0).clients().relays().size(), 0U);
}

TEST(EdgeRouterTest, PingsAndQos0PassABlockedMessage) {
  RelayedDevice test;
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d> publish 3 t/a third q1 retain
    d> ping
    d< pingresp
    d> publish - t/a quick
    s< publish t/a quick
    wait 2000
    release disk
    s< publish t/a third q1 #3
    d< puback 2
    d< puback 3
  )");
}

TEST(EdgeRouterTest, TheWillFollowsTheRoutedMessages) {
  RelayedDevice().Play(R"(
    hold mail
    d> publish 2 t/a last q1
    d drops
    mail 0 1
    mail 1 2
    release mail
    s< publish t/a last q1 #2
    s< publish t/will gone
  )");
}

TEST(EdgeRouterTest, OnlyAQueueThatIsAboutToRefuseNeedsTheOwner) {
  NodeOptions options{.nodes = 3};
  options.queue_rules = {{"", "", 20, 0, QueueDrop::kDefault, WhenFull::kRefuse}};
  RelayedDevice test(options);
  test.Play("s> puback 1\n s drops");
  for (int i = 0; i < 20; ++i)
    test.Play("d> publish 2 t/a x q1\n d< puback 2\n wait 100");
  const uint64_t routed = test.routed();
  EXPECT_GT(routed, 5U);
  test.Play("d> publish 2 t/a x q1\n d< puback 2 0x97");
  EXPECT_EQ(test.routed(), routed);
}

TEST(EdgeRouterTest, AKeptConnectionMovesWithoutARepeatedMessage) {
  RelayedDevice test({.nodes = 3, .copies = 3, .keep_connections = true});
  test.Play("wait 100");
  std::optional<Mail> answer;
  test.node().on_mail = [&answer](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
    if (answer || !std::holds_alternative<PublishDone>(*mail)) return true;
    answer = std::move(*mail);
    return false;
  };
  test.Play("d> publish 2 t/a second q1\n s< publish t/a second q1 #2");
  const session::PartitionId partition = test.node().PartitionOf(shard::IdOf(1, "d"));
  test.node().Give(partition, 0);
  test.Play("wait 100");
  ASSERT_EQ(test.node().OwnerOf(partition), 0);
  test.node().Bring(2, 0, std::move(answer).value());
  test.Play(R"(
    wait 1
    d< puback 2
    d> publish 3 t/a third q1
    s< publish t/a third q1 #3
    d< puback 3
  )");
}

TEST(EdgeRouterTest, MessagesForAFailedNodeKeepTheirOrderInOneOutbox) {
  RelayedDevice test({.nodes = 3, .fixed = true, .limits = {.ack_wait_ms = 0, .hold_ms = 500}});
  test.Play(R"(
    s> puback 1
    s drops
    hold mail
    d> publish 2 t/a second q1
    crash 2
    release mail
    d> publish 3 t/a third q1
    wait 750
    wait 750
    d< puback 2
    d< puback 3
  )");
  EXPECT_TRUE(test.node().core(0).hints().empty());
  test.Play(R"(
    revive 2
    s> connect keep expiry=100 at=2 id=@s2
    s< connack present
    s< publish t/a second q1 #2
    s< publish t/a third q1 #3
  )");
}

TEST(EdgeRouterTest, APacketThatArrivesInPiecesIsRouted) {
  RelayedDevice test;
  for (const char byte : std::string("\x32\x09\x00\x03t/a\x00\x02\x00x", 11))
    test.node().Feed(RelayedDevice::kDeviceLink, {&byte, 1});
  test.Play("wait 1\n s< publish t/a x q1 #2\n d< puback 2");
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeRouterTest, RoutedMessagesKeepTheClientAliveAndAreCounted) {
  RelayedDevice test;
  for (int i = 0; i < 4; ++i) {
    test.Play(R"(
      d> publish 2 nobody x q1
      d< puback 2 0x10
      wait 200
      wait 1800
    )");
  }
  EXPECT_EQ(test.routed(), 4U);
  const session::Session& session = *test.node().session(shard::IdOf(1, "d"));
  EXPECT_EQ(test.node().core(1).state().connections[session.connection].traffic.messages_in, 5U);
}

TEST(EdgeRouterTest, TheOwnerChecksEachNewTopic) {
  RelayedDevice test({.nodes = 3}, RulesThatAllow({"t/#", "nobody"}));
  test.Play(R"(
    d> publish 2 secret x q1
    d< puback 2 0x87
    d> publish 3 nobody x q1
    d< puback 3 0x10
    d> publish 4 t/a second q1
    s< publish t/a second q1 #2
    d< puback 4
    d> publish 5 nobody x q1
    d< puback 5 0x10
    d> publish 6 secret x q1
    d< puback 6 0x87
  )");
  EXPECT_EQ(test.routed(), 2U);
}

TEST(EdgeRouterTest, TheOwnerLearnsTheLastTopic) {
  RelayedDevice test({.nodes = 3}, RulesThatAllow({"#"}));
  test.Play(R"(
    d> publish 2 nobody x q1
    d< puback 2 0x10
    d> publish 3 t/a second q1
    s< publish t/a second q1 #2
    d< puback 3
    wait 200
  )");
  const session::Session& session = *test.node().session(shard::IdOf(1, "d"));
  EXPECT_EQ(inspect::RowOf(session, test.node().core(1).state()).last_topic, "t/a");
  test.Play("d> publish - nobody x retain");
  EXPECT_EQ(inspect::RowOf(session, test.node().core(1).state()).last_topic, "nobody");
}

TEST(EdgeRouterTest, TheBrokersTopicsNeedNoRuleToBeDenied) {
  RelayedDevice().Play(R"(
    d> publish 2 $SYS/x forged q1
    d< puback 2 0x87
  )");
}

// How many messages the edge routes in the fourth cycle through so many topics.
uint64_t RoutedOfACycle(int topics) {
  RelayedDevice test({.nodes = 3}, RulesThatAllow({"#"}));
  uint64_t before = 0;
  for (int cycle = 0; cycle < 4; ++cycle) {
    before = test.routed();
    for (int i = 0; i < topics; ++i) {
      const std::string topic = "sensor/" + std::to_string(i);
      test.Play("d> publish 2 " + topic + " x q1\n d< puback 2 0x10");
    }
  }
  return test.routed() - before;
}

TEST(EdgeRouterTest, WithRulesADeviceMayHaveATopicForEachSensor) {
  EXPECT_EQ(RoutedOfACycle(30), 30U);
}

TEST(EdgeRouterTest, AFewTopicsTooManyDoNotDisplaceAllOthers) {
  const uint64_t routed = RoutedOfACycle(36);
  EXPECT_GE(routed, 18U);
  EXPECT_LE(routed, 32U);
}

TEST(EdgeRouterTest, NewRulesAtTheOwnerRevokeItsPermits) {
  for (const auto& before : {RulesThatAllow({"#"}), std::shared_ptr<const auth::AccessRules>()}) {
    RelayedDevice test({.nodes = 3}, before);
    test.node().core(1).SetRules(RulesThatAllow({"nobody"}));
    test.Play(R"(
      wait 1
      d> publish 2 t/a x q1
      d< puback 2 0x87
      d> publish 3 nobody x q1
      d< puback 3 0x10
      d> publish 4 t/a x q1
      d< puback 4 0x87
    )");
  }
}

TEST(EdgeRouterTest, NewRulesAtTheEdgeNeedNoRevocation) {
  RelayedDevice test;
  test.Play("hold mail");
  test.node().SetRules(RulesThatAllow({"t/other"}));
  test.Play(R"(
    d> publish 2 t/a x q1
    release mail
    d< puback 2 0x87
  )");
}

TEST(EdgeRouterTest, ASessionWithNoLocalGetsNoPermit) {
  RelayedDevice test;
  test.Play(R"(
    d> subscribe 1 own q1 nl
    d< suback 1 0x01
    d> publish 2 own x q1
    d< puback 2
    d> publish 3 own x q1
    d< puback 3
  )");
  EXPECT_EQ(test.routed(), 0U);
}

TEST(EdgeRouterTest, TheOwnerAnswersARefusedMessage) {
  RelayedDevice test;
  test.node().SetFull(true, 2);
  test.Play(R"(
    d> publish 2 t/a x q1
    d< puback 2 0x97
  )");
  EXPECT_EQ(test.routed(), 1U);
}

TEST(EdgeRouterTest, APubackIsNotInsertedIntoAPacket) {
  RelayedDevice test;
  test.Play(R"(
    d> subscribe 1 large
    d< suback 1 0x00
    d> publish 9 nobody x q1
    d< puback 9 0x10
  )");
  test.PublishWhileTheDiskIsHeld();
  test.Play(R"(
    d sleeps
    s> publish - large bytes:600000
    release disk
    d wakes
    d< publish large bytes:600000
    d< puback 2
  )");
}

TEST(PacketEndsTest, FindsEachEndWhereverTheStreamIsCut) {
  const std::string stream =
      std::string("\xD0\x00", 2) + "\x30\x82\x01" + std::string(130, '\xFF') + "\x40\x02xy";
  for (size_t piece = 1; piece <= stream.size(); ++piece) {
    mqtt::PacketEnds ends;
    std::vector<size_t> found;
    for (size_t at = 0; at < stream.size();) {
      at += ends.Skip(std::string_view(stream).substr(at, piece - (at % piece)));
      if (ends.at_end()) found.push_back(at);
    }
    EXPECT_EQ(found, (std::vector<size_t>{2, 135, 139})) << piece;
  }
}

}  // namespace
}  // namespace skein::shard::clients

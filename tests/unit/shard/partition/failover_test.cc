// Partitions with two copies: what their clients see when a node dies. See three_nodes.h for the
// cast; the copy of a partition is with the next node.
#include <gtest/gtest.h>

#include "tests/support/client_packets.h"
#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::partition {
namespace {

NodeOptions TwoCopies() {
  NodeOptions options = ThreeNodes();
  options.copies = 2;
  return options;
}

class FailoverTest : public ::testing::Test {
 protected:
  void Play(const std::string& script) { t_.Play(Script(script)); }
  NodeNumber OwnerOf(const std::string& id) {
    return t_.node().OwnerOf(clients::PartitionOf(id, 256));
  }
  bool HasCopy(const std::string& id, NodeNumber node) {
    return t_.node().HasCopy(clients::PartitionOf(id, 256), node);
  }

  Transcript t_{TwoCopies()};
};

constexpr const char* kSessionWithAQueue = R"(
    s> connect id=@s1 keep expiry=1000 at=0
    s< connack
    s> subscribe 1 t/+ q2 id=7
    s< suback 1 0x02
    s> publish 9 mine x q2
    s< pubrec 9 0x10
    p> connect id=@p0 at=0
    p< connack
    p> publish 1 t/a one q2
    s< publish t/a one q2 #1 id=7
    p< pubrec 1
    s> pubrec 1
    s< pubrel 1
    s drops
    p> publish 2 t/b two q1
    p< puback 2
  )";

constexpr const char* kAllOfItIsThere = R"(
    s> connect id=@s1 keep expiry=1000 at=0
    s< connack present
    s< pubrel 1
    s< publish t/b two q1 #2 id=7
    s> publish 9 mine x q2 dup
    s< pubrec 9 0x10
    p> publish 3 t/c three q1
    s< publish t/c three q1 #3 id=7
    p< puback 3
  )";

TEST_F(FailoverTest, TheNextNodeServesAllThatTheSessionHad) {
  Play(kSessionWithAQueue);
  Play("crash 1\nwait 100\nwait 100");
  EXPECT_EQ(OwnerOf(IdOf(1, "s")), 2);
  Play(kAllOfItIsThere);
}

TEST_F(FailoverTest, NotEvenTheDiskIsMissed) {
  Play(kSessionWithAQueue);
  t_.node().Kill(1);
  t_.node().LoseDisk(1);
  Play("wait 100\nwait 100");
  Play(kAllOfItIsThere);
  // It comes back with an empty disk, gets its copies again, and what it should own.
  Play("s drops\nrevive 1");
  for (int i = 0; i < 400; ++i)
    t_.node().Advance(Copies::kLookMs);
  EXPECT_EQ(OwnerOf(IdOf(1, "s")), 1);
  EXPECT_TRUE(HasCopy(IdOf(1, "s"), 2));
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=4
    s< connack present
    s< pubrel 1
    s< publish t/b two q1 #2 dup id=7
    s< publish t/c three q1 #3 dup id=7
  )");
}

TEST_F(FailoverTest, AnAcknowledgementWaitsForTheCopyUntilItsNodeIsEvicted) {
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    s drops
    p> connect id=@p0 at=0
    p< connack
    part 1 2
    p> publish 1 t m q1
    wait 100
    wait 1500
    wait 6000
  )");
  EXPECT_TRUE(HasCopy(IdOf(1, "s"), 2));
  t_.node().Refuse(2);
  Play("wait 100\np< puback 1");
  EXPECT_FALSE(HasCopy(IdOf(1, "s"), 2));
}

TEST_F(FailoverTest, WhatWasDeliveredInDoubtIsNotRefusedButRepeated) {
  Play(R"(
    s> connect id=@s0 keep expiry=1000 at=0
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack
    part 0 2
  )");
  t_.node().SetMembers(0, {0, 1, 2});
  Play("p> publish 1 t m q2\ns< publish t m q2 #1");
  t_.node().Tell(0, LeaseChanged{.counted = true});  // it has run out
  Play(R"(
    wait 100
    p< disconnect 0x9c
    p< closed
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
    p> publish 1 t m q2 dup
    p< disconnect 0x9c
    p< closed
    join 0 2
  )");
  t_.node().SetLease(0, true);
  Play(R"(
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
    p> publish 1 t m q2 dup
    p< pubrec 1
  )");
}

TEST_F(FailoverTest, NothingExpiresWhileTheClocksDisagree) {
  Play(R"(
    s> connect id=@s0 keep expiry=10 at=0
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    s drops
    other> connect id=@other0 keep expiry=10 at=0
    other< connack
    other drops
    p> connect id=@p0 at=0
    p< connack
    p> publish 1 t queued q1 expiry=5
    p< puback 1
    p> publish - r kept retain expiry=5
  )");
  t_.node().Tell(0, ClockDispute{.disputed = true});
  Play("wait 100000\nwait 100000");
  t_.node().Beat(0);
  Play(R"(
    s> connect id=@s0 keep expiry=10 at=0
    s< connack present
    s< publish t queued q1 #1 expiry=1
    s> subscribe 2 r
    s< suback 2 0x00
    s< publish r kept retain expiry=1
  )");
  EXPECT_NE(t_.node().session(IdOf(0, "other")), nullptr);
  t_.node().Tell(0, ClockDispute{.disputed = false});
  Play("wait 11000");
  EXPECT_EQ(t_.node().session(IdOf(0, "other")), nullptr);
}

TEST_F(FailoverTest, AWillIsPublishedByWhoTakesOver) {
  Play(R"(
    w> connect id=@w2 at=4
    w< connack
    w> subscribe 1 wills
    w< suback 1 0x00
    s> connect id=@s1 keep expiry=1000 will=wills:gone at=2
    s< connack
    crash 1
    s< closed
    w< publish wills gone
  )");
}

TEST_F(FailoverTest, RoutesAreToldAgainOnlyWhereANodeLacksOne) {
  Play(kSessionWithAQueue);
  Play("u> connect id=@u1 keep expiry=1000 at=2\nu< connack");
  t_.node().on_mail = [](ShardId, ShardId to, Mail* mail) {
    return to >= 2 || !std::holds_alternative<RouteChange>(*mail);
  };
  Play("u> subscribe 1 under-way q1\nu drops");
  std::vector<std::string> told;
  t_.node().on_mail = [&](ShardId, ShardId, Mail* mail) {
    if (const auto* route = std::get_if<RouteChange>(mail)) told.push_back(route->filter);
    return true;
  };
  Play("crash 1");
  EXPECT_EQ(told, std::vector<std::string>{"under-way"});
}

constexpr const char* kAWillAndItsSubscriber = R"(
    w> connect id=@w0 keep expiry=1000 at=0
    w< connack
    w> subscribe 1 wills q1
    w< suback 1 0x01
    s> connect id=@s1 keep expiry=1000 will=wills:gone willqos=1 willretain at=2
    s< connack
  )";

TEST_F(FailoverTest, AWillThatWasUnderWayIsSentByTheNextOwner) {
  Play(kAWillAndItsSubscriber);
  Play(R"(
    part 0 1
    s drops
    crash 1
    w< publish wills gone q1 #1
  )");
  EXPECT_EQ(t_.node().Retains(0, "wills"), "gone");
}

// The client may be connected to the next owner by now.
TEST_F(FailoverTest, AnOwnerThatIsCutOffPublishesNoWill) {
  Play(kAWillAndItsSubscriber);
  t_.node().table_runs = false;
  Play("part 0 1\npart 1 2\ns drops\nwait 5000");
  EXPECT_EQ(t_.node().Retains(1, "wills"), std::nullopt);
}

TEST(MinCopiesTest, AnAcknowledgementWaitsForTheCopyHoweverLongItTakes) {
  NodeOptions options = TwoCopies();
  options.min_copies = 2;
  Transcript(options).Play(Script(R"(
    part 1 2
    s> connect id=@s1 keep expiry=1000 at=2
    wait 100
    wait 5000
    join 1 2
    s< connack
  )"));
}

// It was thought to be gone, and is not: nothing that it serves can be right.
TEST_F(FailoverTest, WhoWasReplacedBeginsAnew) {
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    take @s1 2
    s< closed
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack present
    p> connect id=@p0 at=0
    p< connack
    p> publish 1 t m q1
    s< publish t m q1 #20001
    p< puback 1
  )");
}

TEST(LastNodeTest, WithdrawsTheRouteOfASubscriptionThatNoCopyHas) {
  NodeOptions options;
  options.nodes = options.copies = 2;
  QueueScene scene(options);
  scene.Listen({"s", "old", 1});
  Node& node = scene.node();
  node.on_mail = [](ShardId, ShardId, Mail* mail) {
    return !std::holds_alternative<CopiedFrame>(*mail);
  };
  node.Feed(0, testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 2,
                                                {{"new", Qos::kAtLeastOnce}}));
  node.Settle();
  node.Kill(1);
  node.Refuse(1);
  node.Advance(10'000);
  ASSERT_EQ(node.OwnerOf(clients::PartitionOf(scene.IdOf("s"), 256)), 0);
  EXPECT_EQ(node.CompareRoutes(), std::vector<std::string>());
}

}  // namespace
}  // namespace skein::shard::partition

// Corrections of retained values follow a session to its next node. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/event_names.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

// Each node has one shard, and a connection follows its session.
class MovedCorrectionsTest : public ::testing::Test {
 protected:
  MovedCorrectionsTest() {
    Play(R"(
      p> connect id=@p0 at=0
      p< connack
      p> publish - c/1 old retain
    )");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  NodeNumber owner() { return node().OwnerOf(node().PartitionOf(IdOf(2, "d"))); }
  void Subscribe() {
    Play(R"(
      d> connect id=@d2 keep expiry=100 at=2
      d< connack
      d> subscribe 1 c/1
      d< suback 1 0x00
      d< publish c/1 old retain
    )");
  }

 private:
  Transcript transcript_{{.nodes = 3, .copies = 3, .keep_connections = true}};
};

TEST_F(MovedCorrectionsTest, TheNextOwnerSendsACorrectionThatWasNotDueYet) {
  Subscribe();
  Play("q> connect id=@q1 at=1\nq< connack\nwait 5000");
  HeldMail slow(&node());
  slow.Hold([](ShardId from, ShardId to, const Mail&) { return from == 0 && to == 2; });
  Play(R"(
    p> publish - c/1 first retain
    wait 10
    q> publish - c/1 second retain
    d< publish c/1 second
  )");
  slow.Deliver();
  Play("wait 0\nd< publish c/1 first\ngive @d2 1\nwait 10");
  EXPECT_EQ(owner(), 1);
  Play("wait 1000\nd< publish c/1 second retain\nwait 5000");
}

TEST_F(MovedCorrectionsTest, WhatTheNextOwnerHasDeliveredEarlierDoesNotCount) {
  Subscribe();
  Play(R"(
    wait 5000
    q> connect id=@q1 at=1
    q< connack
    q> subscribe 1 c/1
    q< suback 1 0x00
    q< publish c/1 old retain
  )");
  HeldMail slow(&node());
  slow.Hold([](ShardId from, ShardId to, const Mail&) { return from == 0 && to == 2; });
  Play(R"(
    p> publish - c/1 first retain
    q< publish c/1 first
    wait 10
    q> publish - c/1 second retain
    q< publish c/1 second
    d< publish c/1 second
  )");
  slow.Deliver();
  Play("wait 0\nd< publish c/1 first\ngive @d2 1\nwait 10\nq drops");
  Play("wait 1000\nd< publish c/1 second retain\nwait 5000");
}

TEST_F(MovedCorrectionsTest, AnOwnerThatHasNotLearntOfATopicYetReportsNoDeletion) {
  Play("d> connect id=@d2 keep expiry=100 at=2\nd< connack\nd> subscribe 1 c/2\nd< suback 1 0x00");
  node().Bring(0, 2, RetainedOwed{node().PartitionOf(IdOf(2, "d")), "c/2"});
  Play("wait 0\nwait 1000\nwait 5000");
}

// The publisher's node has heard that the partition is not served, or has not heard it yet.
TEST_F(MovedCorrectionsTest, AConnectedSubscriberGetsAQos0ValueThatCameDuringItsMove) {
  Subscribe();
  for (const int heir : {1, 2}) {
    HeldMail moving(&node());
    moving.Hold([heir](ShardId, ShardId to, const Mail& mail) {
      const auto* const row = std::get_if<RowChange>(&mail);
      return row != nullptr && to == 0 && (heir == 1 || row->serving);
    });
    const std::string value = "value" + std::to_string(heir);
    Play("wait 5000\ngive @d2 " + std::to_string(heir) + "\np> publish - c/1 " + value + " retain");
    moving.Deliver();
    Play("wait 0\nwait 1000\nd< publish c/1 " + value + " retain\nwait 5000");
  }
}

TEST_F(MovedCorrectionsTest, ASubscriberThatADrainHasDisconnectedGetsTheQos0ValueItMissed) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=1
    d< connack
    d> subscribe 1 c/2
    d< suback 1 0x00
  )");
  node().Tell(1, NodeRetired{.planned = true});
  Play(R"(
    wait 100
    d< disconnect 0x8b
    d< closed
    p> publish - c/2 missed retain
    wait 1000
    wait 1000
    d> connect id=@d2 keep expiry=100 at=2
    d< connack present
    wait 1000
    d< publish c/2 missed retain
    d drops
    p> publish - c/2 later retain
    d> connect id=@d2 keep expiry=100 at=2
    d< connack present
    wait 1000
    wait 5000
  )");
}

// The old owner has sealed the partition, and has told the next one what it was owed by then.
TEST_F(MovedCorrectionsTest, WhatTheOldOwnerLearnsDuringTheMoveReachesTheSubscriber) {
  Subscribe();
  Play("wait 5000");
  node().table_runs = false;
  Play("give @d2 1\nwait 10");
  const mqtt::MessagePtr missed = mqtt::Message::Make(
      {.topic = "c/1", .payload = "new", .retain = true, .received_at = node().now()});
  node().Bring(0, 1, RetainedChange{.message = missed, .announced = true});
  node().Bring(0, 2, RetainedChange{.message = missed, .repair = true});
  node().Settle();
  node().table_runs = true;
  Play("wait 10\nwait 1000\nd< publish c/1 new retain\nwait 5000");
  EXPECT_EQ(owner(), 1);
}

// The next owner has the value already, so it cannot tell that the subscriber has missed it.
TEST_F(MovedCorrectionsTest, WhatTheOldOwnerLearnsAfterTheMoveReachesTheSubscriber) {
  Subscribe();
  Play("wait 5000");
  const mqtt::MessagePtr missed = mqtt::Message::Make(
      {.topic = "c/1", .payload = "new", .retain = true, .received_at = node().now()});
  node().Bring(0, 1, RetainedChange{.message = missed, .announced = true});
  Play("wait 10\ngive @d2 1\nwait 10\nwait 1000\nwait 1000");
  ASSERT_EQ(owner(), 1);
  node().Bring(0, 2, RetainedChange{.message = missed, .repair = true});
  Play("wait 10\nwait 10\nwait 1000\nd< publish c/1 new retain\nwait 5000");
}

// Two nodes need two digests to find a difference.
TEST_F(MovedCorrectionsTest, WhatTheOldOwnerLearnsLongAfterTheWriteReachesTheSubscriber) {
  Subscribe();
  Play("wait 5000");
  const mqtt::MessagePtr missed = mqtt::Message::Make(
      {.topic = "c/1", .payload = "new", .retain = true, .received_at = node().now()});
  node().Bring(0, 1, RetainedChange{.message = missed, .announced = true});
  Play("wait 10\ngive @d2 1\nwait 10\nwait 20000");
  ASSERT_EQ(owner(), 1);
  node().Bring(0, 2, RetainedChange{.message = missed, .repair = true});
  Play("wait 10\nwait 10\nwait 1000\nd< publish c/1 new retain\nwait 5000");
}

TEST_F(MovedCorrectionsTest, ANodeThatStopsNamesTheValuesThatStillWaitForAMove) {
  Play("d> connect id=@d2 keep expiry=100 at=1\nd< connack");
  Play("d> subscribe 1 c/2 q1\nd< suback 1 0x01\nwait 5000");
  HeldMail unheard(&node());
  unheard.Hold([](ShardId from, ShardId to, const Mail& mail) {
    return from == 1 && to == 0 && std::holds_alternative<RowChange>(mail);
  });
  Play("give @d2 1\nwait 10\np> publish 1 c/2 new q1 retain");
  node().Stop(0);
  Play("wait 10\np< disconnect 0x8b\np< closed\nwait 1000\nd< publish c/2 new q1 #1 retain");
  unheard.Lose();
}

// The subscriber has had the message, so its repetition only replaces a later value in the store.
TEST_F(MovedCorrectionsTest, ARepeatedPublishThatIsRetainedDuringTheMoveReachesTheSubscriber) {
  Subscribe();
  Play("wait 5000");
  HeldMail unheard(&node());
  unheard.Hold([](ShardId from, ShardId, const Mail& mail) {
    return from == 1 && std::holds_alternative<RowChange>(mail);
  });
  Play("give @d2 1\nwait 10");
  ForwardedPublish repeated{.dedup = {7, /*repeated=*/true}, .retained_at = node().now()};
  repeated.message = mqtt::Message::Make(
      {.topic = "c/1", .payload = "again", .retain = true, .received_at = node().now()});
  node().Bring(0, 1, RetainedChange{.message = repeated.message, .announced = true});
  node().Bring(0, 2, std::move(repeated));
  node().Settle();
  unheard.Deliver();
  Play("wait 10\nwait 1000\nd< publish c/1 again retain\nwait 5000");
}

// The old owner ends before it could name the topic once more.
TEST_F(MovedCorrectionsTest, TheHandOverNamesARepeatedPublishThatHasJustBeenSkipped) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=2
    d< connack
    d> subscribe 1 c/2 q1
    d< suback 1 0x01
    wait 5000
  )");
  const auto bring = [this](bool repeated) {
    ForwardedPublish publish{.dedup = {7, repeated}, .retained_at = node().now()};
    publish.scope.partitions.Add(node().PartitionOf(IdOf(2, "d")));
    publish.message = mqtt::Message::Make({.topic = "c/2",
                                           .payload = "once",
                                           .qos = Qos::kAtLeastOnce,
                                           .retain = true,
                                           .received_at = node().now()});
    node().Bring(0, 1, RetainedChange{.message = publish.message, .announced = true});
    node().Bring(0, 2, std::move(publish));
  };
  bring(/*repeated=*/false);
  Play("wait 10\nd< publish c/2 once q1 #1\nd> puback 1\nwait 2000");
  Play("p> publish - c/2 later retain\nd< publish c/2 later\nwait 2000");
  node().on_mail = [this](ShardId, ShardId, Mail* mail) {
    return !std::holds_alternative<RetainedOwed>(*mail) || owner() == 2;
  };
  bring(/*repeated=*/true);
  Play("give @d2 1\nwait 10");
  Play("wait 1000\nd< publish c/2 once q1 #2 retain");
}

// Only the old owner knows that the subscriber is owed the value. The parameter is its QoS.
class FailedMoveTest : public ::testing::TestWithParam<int> {
 protected:
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  void MoveWithoutTheOwedTopic() {
    Play("d> connect id=@d2 keepalive=0 keep expiry=100 at=0\nd< connack");
    Play(GetParam() == 0 ? "d> subscribe 1 c/1\nd< suback 1 0x00\nwait 5000"
                         : "d> subscribe 1 c/1 q1\nd< suback 1 0x01\nwait 5000");
    const mqtt::MessagePtr missed = mqtt::Message::Make({.topic = "c/1",
                                                         .payload = "new",
                                                         .qos = Qos::kAtLeastOnce,
                                                         .retain = true,
                                                         .received_at = node().now()});
    for (ShardId to = 0; to < 3; ++to)
      node().Bring((to + 1) % 3, to, RetainedChange{.message = missed, .repair = true});
    HeldMail owed(&node());
    owed.HoldFor<RetainedOwed>(1);
    Play("wait 10\ngive @d2 1\nwait 10\nwait 100");
    owed.Lose();
    ASSERT_EQ(node().OwnerOf(node().PartitionOf(IdOf(2, "d"))), 1);
  }

 private:
  Transcript transcript_{{.nodes = 3, .copies = 3, .keep_connections = true}};
};
INSTANTIATE_TEST_SUITE_P(Qos, FailedMoveTest, ::testing::Values(0, 1));

TEST_P(FailedMoveTest, TheHeirReviewsAPartitionWhoseOldOwnerFailsAfterTheMove) {
  MoveWithoutTheOwedTopic();
  const std::string flags = GetParam() == 0 ? "retain" : "q1 #1 retain";
  Play("crash 2\nwait 250\nwait 1000\nd< publish c/1 new " + flags + "\nwait 5000");
}

TEST_P(FailedMoveTest, AFailureLongAfterTheMoveRepeatsNothing) {
  MoveWithoutTheOwedTopic();
  Play("wait 5000\nwait 6000\ncrash 2\nwait 250\nwait 1000\nwait 5000");
}

// The failed node has retained the value for one peer only, and its session has not had it.
TEST(LostCorrectionsTest, WhatANodeLearnsBeforeTheFailoverReachesTheSubscriber) {
  Transcript transcript({.nodes = 3, .copies = 3});
  transcript.Play(Script(R"(
    d> connect id=@d2 keep expiry=100 at=2
    d< connack
    d> subscribe 1 c/1 q1
    d< suback 1 0x01
    wait 5000
  )"));
  Node& node = transcript.node();
  node.table_runs = false;
  transcript.Play("crash 2\nd< closed");
  const mqtt::MessagePtr missed = mqtt::Message::Make({.topic = "c/1",
                                                       .payload = "new",
                                                       .qos = Qos::kAtLeastOnce,
                                                       .retain = true,
                                                       .received_at = node.now()});
  node.Bring(1, 0, RetainedChange{.message = missed, .announced = true});
  node.Bring(0, 1, RetainedChange{.message = missed, .repair = true});
  node.Settle();
  node.table_runs = true;
  transcript.Play(Script(R"(
    wait 10
    wait 1000
    wait 5000
    d> connect id=@d2 keep expiry=100 at=0
    d< connack present
    d< publish c/1 new q1 #20001 retain
  )"));
}

TEST(LostCorrectionsTest, TheLogSaysThatMissedValuesAreForgotten) {
  EventNames log;
  Transcript transcript({.nodes = 3, .copies = 3, .log = &log});
  transcript.Play(Script(R"(
    p> connect id=@p0 keepalive=0 at=0
    p< connack
    d> connect id=@d2 keep expiry=9000 at=1
    d< connack
    d> subscribe 1 #
    d< suback 1 0x00
    crash 1
    d< closed
    wait 1000
  )"));
  constexpr size_t kTopicBytes = 4'000;
  size_t bytes = 0;
  for (; bytes <= OutdatedTopics::kMostParkedBytes && !log.Has("retained.corrections_forgotten");
       bytes += kTopicBytes)
    transcript.Play("p> publish - " + std::string(kTopicBytes, 't') + std::to_string(bytes) +
                    " value retain");
  EXPECT_TRUE(log.Has("retained.corrections_forgotten"));
  EXPECT_GT(bytes, OutdatedTopics::kMostParkedBytes * 9 / 10);
}

// The failed node has the session, or only relays its client.
TEST(LostCorrectionsTest, ASubscriberGetsTheQos0ValuesThatWereLostWithItsNode) {
  for (const std::string edge : {"2", "1"}) {
    Transcript transcript({.nodes = 3, .copies = 3});
    transcript.Play(Script(R"(
      p> connect id=@p0 keepalive=0 at=0
      p< connack
      d> connect id=@d2 keep expiry=9000 at=)" +
                           edge + R"(
      d< connack
      d> subscribe 1 c/+
      d< suback 1 0x00
      d> subscribe 2 queued q2
      d< suback 2 0x02
      p> publish - c/earlier value retain
      d< publish c/earlier value
      p> publish - c/deleted value retain
      d< publish c/deleted value
      wait 20000
      beat
      p> publish 1 queued value q2 retain
      p< pubrec 1
      d< publish queued value q2 #1
      d> pubrec 1
      d< pubrel 1
      d> pubcomp 1
      wait 200
    )"));
    HeldMail lost(&transcript.node());
    lost.HoldFor<ForwardedPublish, RelayData>(static_cast<ShardId>(std::stoi(edge)));
    transcript.Play("p> publish - c/changed value retain\np> publish - c/deleted bytes:0 retain");
    lost.Lose();
    transcript.Play(Script("crash " + edge + R"(
      d< closed
      wait 1000
      p> publish - c/later value retain
      wait 1000
      wait 90000
      d> connect id=@d2 keep expiry=100 at=0
      d< connack present
      wait 1000
      d< publish c/changed value retain
      d< publish c/deleted - retain
      d< publish c/later value retain
      wait 5000
    )"));
  }
}

// The node that fails next has the session, or relays the client and loses the correction.
TEST(LostCorrectionsTest, AMissedQos0ValueOutlivesAFailureJustAfterTheClientsReturn) {
  for (const std::string next : {"2", "1"}) {
    Transcript transcript({.nodes = 3, .copies = 3});
    const std::string connect = "d> connect id=@d2 keep expiry=9000 keepalive=0 at=";
    transcript.Play(Script("p> connect id=@p0 keepalive=0 at=0\np< connack\n" + connect + R"(1
      d< connack
      d> subscribe 1 c/+
      d< suback 1 0x00
      crash 1
      d< closed
      revive 1
      wait 1000
      p> publish - c/1 missed retain
      wait 1000
      wait 20000
      beat
    )" + connect + next + "\nd< connack present\nwait 200"));
    if (next == "1") {
      HeldMail lost(&transcript.node());
      lost.HoldFor<RelayData>(1);
      transcript.Play("wait 1000");
      lost.Lose();
    }
    transcript.Play(Script("crash " + next + "\nd< closed\nwait 1000\nwait 1000\nwait 5000\n" +
                           connect +
                           "0\nd< connack present\nwait 1000\nd< publish c/1 missed retain"));
  }
}

TEST(LostCorrectionsTest, AQos0ValueThatWasUnderWayDuringADrainOutlivesTheSessionsNode) {
  Transcript transcript({.nodes = 3, .copies = 3});
  const std::string connect = "d> connect id=@d2 keep expiry=9000 keepalive=0 at=";
  transcript.Play(Script("p> connect id=@p0 keepalive=0 at=0\np< connack\n" + connect +
                         "1\nd< connack\nd> subscribe 1 c/+\nd< suback 1 0x00\nwait 5000"));
  HeldMail slow(&transcript.node());
  slow.HoldFor<ForwardedPublish>(2);
  transcript.Play("p> publish - c/1 late retain\nwait 2000");
  transcript.node().Tell(1, NodeRetired{.planned = true});
  transcript.Play("wait 100\nd< disconnect 0x8b\nd< closed\nwait 200");
  slow.Deliver();
  transcript.Play(
      Script("wait 200\ncrash 2\nwait 1000\nwait 1000\nwait 5000\n" + connect +
             "0\nwait 1000\nd< connack present\nwait 1000\nd< publish c/1 late retain"));
}

TEST_F(MovedCorrectionsTest, WhatAnOfflineSubscriberHasMissedMovesWithItAndEndsAfterAWhile) {
  for (const bool late : {false, true}) {
    Play("d> connect id=@d2 keep expiry=9000 at=1\nd< connack" +
         std::string(late ? " present" : ""));
    Play("d> subscribe 1 c/2 rh=1\nd< suback 1 0x00\ncrash 1\nd< closed\nrevive 1\nwait 1000");
    Play("p> publish - c/2 missed retain\nwait 1000\nwait 1000");
    Play(late ? "wait 2000000\nbeat" : "give @d2 0\nwait 1000\nwait 60000");
    Play("d> connect id=@d2 keep expiry=9000 at=0\nd< connack present");
    Play(late ? "wait 1000\nwait 5000" : "wait 1000\nd< publish c/2 missed retain\nd drops");
  }
}

// The topic may have been that of a deleted tenant with the same name.
TEST_F(MovedCorrectionsTest, AFailoverTellsOfNoDeletionFromBeforeTheConnection) {
  Play(R"(
    p> publish - c/1 bytes:0 retain
    wait 2000
    d> connect id=@d2 keep expiry=100 at=2
    d< connack
    d> subscribe 1 c/1
    d< suback 1 0x00
    crash 2
    d< closed
    d> connect id=@d2 keep expiry=100 at=0
    d< connack present
    wait 1000
    wait 1000
    wait 5000
  )");
}

TEST_F(MovedCorrectionsTest, AMoveRepeatsNoValue) {
  Subscribe();
  Play("p> publish - c/1 new retain\nd< publish c/1 new\ngive @d2 1\nwait 10");
  EXPECT_EQ(owner(), 1);
  Play("wait 1000\nwait 5000");
}

TEST_F(MovedCorrectionsTest, ASessionMovesOnlyAfterItsNodeHasLearntWhatItHadMissed) {
  Play("part 0 2\nwait 10\np> publish - c/1 new retain");
  HeldMail comparison(&node());
  comparison.HoldFor<RetainedChange, RetainedAnswer>(2);
  Play("join 0 2");
  Subscribe();
  Play("give @d2 1\nwait 2000");
  EXPECT_EQ(owner(), 2);
  comparison.Deliver();
  Play("wait 0\nwait 300");
  EXPECT_EQ(owner(), 1);
  Play("wait 1000\nd< publish c/1 new retain\nwait 5000");
}

}  // namespace
}  // namespace skein::shard::retained

// Of the retained messages of a topic the newest is the last, whatever their QoS.
#include <string>

#include <gtest/gtest.h>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

// s is durable unless `session` says otherwise, and has a window of one message.
void Begin(Transcript& t, const std::string& session = "keep expiry=1000 rm=1") {
  t.Play("s> connect " + session + R"(
    s< connack
    s> subscribe 1 # q2
    s< suback 1 0x02
    p> connect
    p< connack
  )");
}

TEST(RetainedOrderTest, Qos0WaitsBehindItsTopicInTheQueueAndOtherTopicsDoNot) {
  for (const std::string session : {"rm=1", "keep expiry=1000 rm=1"}) {
    Transcript t;
    Begin(t, session);
    t.Play(R"(
      p> publish 1 x first q1 + publish 2 a offline q1 retain
      p< puback 1
      p< puback 2
      s< publish x first q1 #1
      p> publish - a online retain + publish - b other retain + publish - a plain
      s< publish b other
      s< publish a plain
      s> puback 1
      s< publish a offline q1 #2
      s> puback 2
      s< publish a online
      p> publish 3 x last q1
      p< puback 3
      s< publish x last q1 #4
    )");
  }
}

TEST(RetainedOrderTest, LowerQosWaitsForTheEndOfQos2) {
  Transcript t;
  Begin(t, "keep expiry=1000");
  t.Play(R"(
    hold disk
    p> publish 1 a offline q2 retain + publish - a online retain + publish 2 a busy q1 retain
    release disk
    p< pubrec 1
    p< puback 2
    s< publish a offline q2 #1
    s> pubrec 1
    s< pubrel 1
    s> pubcomp 1
    s< publish a online
    s< publish a busy q1 #3
    s> puback 3
  )");
  EXPECT_EQ(t.node().session("s")->held_bytes(), 0U);
}

TEST(RetainedOrderTest, Qos0FollowsWhatWaitsForTheDiskBehindAnotherTopic) {
  Transcript t;
  Begin(t, "keep expiry=1000");
  t.Play(R"(
    hold disk
    p> publish 1 x first q2 + publish 2 a offline q1 retain + publish - a online retain
    release disk
    p< pubrec 1
    p< puback 2
    s< publish x first q2 #1
    s< publish a offline q1 #2
    s< publish a online
  )");
}

TEST(RetainedOrderTest, Qos0FollowsAMessageThatIsSentAgain) {
  Transcript t;
  Begin(t, "keep expiry=1000");
  t.Play(R"(
    p> publish 1 a offline q1 retain + publish - a online retain
    p< puback 1
    s< publish a offline q1 #1
    s< publish a online
    s drops
    s> connect keep expiry=1000
    s< connack present
    s< publish a offline q1 #1 dup
    s< publish a online
    s> puback 1
    s drops
    s> connect keep expiry=1000
    s< connack present
  )");
}

TEST(RetainedOrderTest, AnOfflineSessionKeepsQos0OnlyBehindItsTopic) {
  Transcript t;
  Begin(t, "keep expiry=1000");
  t.Play(R"(
    p> publish 1 a sent q1 retain
    p< puback 1
    s< publish a sent q1 #1
    s drops
    p> publish 2 b queued q1 retain
    p< puback 2
    p> publish - a new retain + publish - b new retain + publish - c other retain
    s> connect keep expiry=1000
    s< connack present
    s< publish a sent q1 #1 dup
    s< publish b queued q1 #2
    s< publish a new
    s< publish b new
  )");
  EXPECT_EQ(t.node().Dropped(DropReason::kOffline), 1U);
}

TEST(RetainedOrderTest, Qos0FollowsAReleaseThatTheClientHasMissed) {
  Transcript t;
  Begin(t);
  t.Play(R"(
    p> publish 1 a offline q2 retain
    p< pubrec 1
    s< publish a offline q2 #1
    s> pubrec 1
    s< pubrel 1
    s drops
    p> publish - a online retain
    s> connect keep expiry=1000
    s< connack present
    s< pubrel 1
    s< publish a online
  )");
}

TEST(RetainedOrderTest, TheOrderOutlivesACrash) {
  Transcript t;
  Begin(t);
  t.Play(R"(
    s drops
    p> publish 1 a offline q1 retain + publish 2 b offline q1 retain + publish - a online retain
    p< puback 1
    p< puback 2
    p drops
    crash
    p> connect
    p< connack
    p> publish - b online retain
    s> connect keep expiry=1000
    s< connack present
    s< publish a offline q1 #1
    s< publish b offline q1 #2
    s< publish a online
    s< publish b online
  )");
}

TEST(RetainedOrderTest, Qos1DoesNotOvertakeBufferedQos0) {
  NodeOptions options;
  options.limits.max_output_bytes = 1'000;
  Transcript t(options);
  Begin(t);
  t.Play(R"(
    s sleeps
    p> publish - x bytes:1000 + publish - a online retain + publish 1 a offline q1 retain
    p< puback 1
    s wakes
    s< publish x bytes:1000
    s< publish a online
    s< publish a offline q1 #1
  )");
}

TEST(RetainedOrderTest, AReplayedValueDoesNotComeAfterANewerLiveOne) {
  Transcript t;
  t.Play(R"(
    p> connect
    p< connack
    p> publish 1 r/1 old q1 retain + publish 2 r/2 old q1 retain
    p< puback 1 0x10
    p< puback 2 0x10
    s> connect rm=1
    s< connack
    s> subscribe 1 r/# q1
    s< suback 1 0x01
    s< publish r/1 old q1 #1 retain
    p> publish - r/2 new retain
    s> puback 1
    s< publish r/2 old q1 #2 retain
    s> puback 2
    s< publish r/2 new
  )");
}

TEST(RetainedOrderTest, Qos0FollowsWhatIsHeldForAnOfflineNode) {
  for (const std::string held : {"", "wait 15000\np< puback 1\n"}) {  // in memory, in the outbox
    Transcript t(ThreeNodes());
    t.Play(Script(R"(
      s> connect id=@s1 keep expiry=1000 at=2
      s< connack
      s> subscribe 1 a q1
      s< suback 1 0x01
      p> connect id=@p2 at=4
      p< connack
      crash 1
      s< closed
      p> publish 1 a offline q1 retain
    )" + held + "p> publish - a online retain\nrevive 1\n" +
                  (held.empty() ? "p< puback 1" : "") + R"(
      s> connect id=@s1 keep expiry=1000 at=0
      s< connack present
      s< publish a offline q1 #20001
      s< publish a online
    )"));
  }
}

TEST(RetainedOrderTest, AShardThatDeliversAValueOfAnotherNodeDoesNotReplayTheOlderOne) {
  Transcript t(ThreeNodes());
  std::string id = "s";
  while (clients::PartitionOf(id, 256) % 2 == clients::PartitionOf("p", 256) % 2)
    id += "s";
  t.Play(Script(R"(
    p> connect id=p at=0
    p< connack
    p> publish 1 a old q1 retain
    p< puback 1 0x10
    s> connect at=3 id=)" +
                id + R"(
    s< connack
    s> subscribe 1 a rh=2
    s< suback 1 0x00
  )"));
  const ShardId publisher = t.node().link(0).shard;
  const ShardId subscriber = t.node().link(1).shard;
  ASSERT_NE(publisher % 2, subscriber % 2) << "they must not be partners";
  t.Play("hold mail\np> publish - a new retain\nmail " + std::to_string(publisher) + " " +
         std::to_string(subscriber) + "\ns< publish a new");
  EXPECT_EQ(t.node().Retains(1, "a"), "new");
}

}  // namespace
}  // namespace skein::shard::retained

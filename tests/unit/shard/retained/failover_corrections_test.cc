// A failed node takes its corrections and its unfinished publishes with it. The next owner of its
// sessions sends the values that they may lack. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>
#include <variant>
#include <vector>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

// The subscriber `d` and its session are on node 2.
class FailoverCorrectionsTest : public ::testing::Test {
 protected:
  FailoverCorrectionsTest() {
    Play(R"(
      p> connect id=@p0 keepalive=0 at=0
      p< connack
      q> connect id=@q1 keepalive=0 at=1
      q< connack
      d> connect id=@d2 keep expiry=9000 keepalive=0 at=2
      d< connack
      d> subscribe 1 c/+ q2
      d< suback 1 0x02
      d> subscribe 2 own q2 nl
      d< suback 2 0x02
      wait 5000
    )");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  // then: what follows the subscriber's CONNACK.
  void FailAndReturn(const std::string& then) {
    Play(R"(
      crash 2
      d< closed
      wait 1000
      wait 1000
      wait 5000
      d> connect id=@d2 keep expiry=9000 keepalive=0 at=0
      d< connack present
    )" + then);
  }
  void CrashAllAndReturn(const std::string& then) {
    Play(R"(
      crash
      wait 1000
      wait 1000
      d> connect id=@d2 keep expiry=9000 keepalive=0 at=0
      d< connack present
    )" + then);
  }
  void DeliverOnce() {
    Play(R"(
      p> publish 1 c/1 once q2 retain
      p< pubrec 1
      d< publish c/1 once q2 #1
      d> pubrec 1
      d< pubrel 1
      d> pubcomp 1
    )");
  }
  // The subscriber's node fails, and the subscriber misses a value with QoS 0 before it is back.
  void MissQos0() {
    Play("crash 2\nd< closed");
    Run(8);
    Play("p> publish - c/1 missed retain");
    Run(2);
  }
  // Time passes with the shards' beats.
  void Run(int seconds) {
    for (int second = 0; second < seconds; ++second)
      Play("wait 1000\nbeat");
  }
  // Node 2 has sent its client's publish to the other nodes, but has not queued it.
  void RetainUnfinished(const std::string& payload, Qos qos, uint64_t dedup_id,
                        const std::vector<ShardId>& receivers = {0, 1}) {
    for (const ShardId to : receivers) {
      ForwardedPublish publish{.dedup = {dedup_id}, .retained_at = node().now()};
      publish.message = mqtt::Message::Make({.topic = "c/1",
                                             .payload = payload,
                                             .qos = qos,
                                             .retain = true,
                                             .received_at = node().now()});
      node().Bring(to == 2 ? 0 : 2, to, std::move(publish));
    }
    node().Settle();
  }
  // The subscriber gets the older of two values last.
  void RetainCrossing() {
    HeldMail slow(&node());
    slow.Hold([](ShardId from, ShardId to, const Mail& mail) {
      return from == 0 && to == 2 && std::holds_alternative<ForwardedPublish>(mail);
    });
    Play(R"(
      p> publish 1 c/1 first q1 retain
      wait 10
      q> publish 1 c/1 second q2 retain
      q< pubrec 1
      d< publish c/1 second q2 #1
      d> pubrec 1
      d< pubrel 1
      d> pubcomp 1
    )");
    slow.Deliver();
    Play("wait 0\nd< publish c/1 first q1 #2\np< puback 1\nd> puback 2\nwait 200");
  }

 private:
  Transcript transcript_{{.nodes = 3, .copies = 3}};
};

TEST_F(FailoverCorrectionsTest, AnUnfinishedQos1PublishReachesTheSubscriber) {
  RetainUnfinished("new", Qos::kAtLeastOnce, 0);
  FailAndReturn("d< publish c/1 new q1 #20001 retain\nd> puback 20001\nwait 5000");
}

TEST_F(FailoverCorrectionsTest, AnUnfinishedQos2PublishReachesTheSubscriber) {
  RetainUnfinished("new", Qos::kExactlyOnce, 7);
  FailAndReturn("d< publish c/1 new q2 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, AnUnfinishedDeletionReachesTheSubscriber) {
  RetainUnfinished("", Qos::kAtLeastOnce, 0);
  FailAndReturn("d< publish c/1 - q1 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, ACorrectionThatWasNotDueYetOutlivesItsNode) {
  RetainCrossing();
  FailAndReturn("d< publish c/1 second q2 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, ACorrectionThatWasNotDueYetOutlivesAllNodes) {
  RetainCrossing();
  CrashAllAndReturn("d< publish c/1 second q2 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, AnUnfinishedPublishOutlivesAllNodes) {
  RetainUnfinished("new", Qos::kExactlyOnce, 7);
  Play("wait 200");
  CrashAllAndReturn("d< publish c/1 new q2 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, AValueThatWasLearnedLateOutlivesAllNodes) {
  const mqtt::MessagePtr old = mqtt::Message::Make({.topic = "c/1",
                                                    .payload = "old",
                                                    .qos = Qos::kAtLeastOnce,
                                                    .retain = true,
                                                    .received_at = node().now()});
  Play("p> publish 1 other x q1 retain\np< puback 1 0x10");
  Run(20);
  node().Bring(0, 2, RetainedChange{old, /*repair=*/true});
  node().Settle();
  CrashAllAndReturn("d< publish c/1 old q1 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, ASecondCrashBeforeTheCorrectionLosesNothing) {
  RetainCrossing();
  Play("crash\nwait 500");
  CrashAllAndReturn("d< publish c/1 second q2 #20001 retain");
}

TEST_F(FailoverCorrectionsTest, ACrashOfAllNodesRepeatsNoQos2Message) {
  DeliverOnce();
  CrashAllAndReturn("wait 5000");
  Run(30);  // the watermark passes the message, and its topic is not listed any more
  CrashAllAndReturn("wait 5000");
}

// Other nodes say so if they retain a will while the partition is between two owners.
TEST_F(FailoverCorrectionsTest, AQos2ValueThatIsSaidToBeOwedIsNotRepeated) {
  DeliverOnce();
  for (const int seconds : {0, 6}) {
    Run(seconds);
    node().Bring(0, 2, RetainedOwed{node().PartitionOf(IdOf(2, "d")), "c/1"});
    Play("wait 10\nwait 1000\nwait 1000");
  }
}

TEST_F(FailoverCorrectionsTest, AReplayOfAnotherValueEndsWhatIsKnownOfAQos2Value) {
  DeliverOnce();
  Play("d> unsubscribe 3 c/+\nd< unsuback 3 0x00");
  RetainUnfinished("other", Qos::kAtLeastOnce, 0, {0, 1, 2});
  Play("d> subscribe 4 c/+ q2\nd< suback 4 0x02\nd< publish c/1 other q1 #2 retain\nd> puback 2");
  Play("wait 10");
  RetainUnfinished("once", Qos::kAtLeastOnce, 0, {0, 1, 2});
  Play("wait 1000\nd< publish c/1 once q1 #3 retain");
}

TEST_F(FailoverCorrectionsTest, AQueuedQos2ValueReplacesAMissedQos0Value) {
  MissQos0();
  Play("p> publish 1 c/1 once q2 retain\np< pubrec 1");
  Run(30);
  Play(R"(
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=0
    d< connack present
    d< publish c/1 once q2 #20001
    wait 1000
    wait 1000
  )");
}

TEST_F(FailoverCorrectionsTest, AMissedQos0ValueOutlivesAPlannedStop) {
  MissQos0();
  Run(30);
  Play("p drops\nq drops\nstop");
  CrashAllAndReturn("wait 1000\nd< publish c/1 missed retain");
}

TEST_F(FailoverCorrectionsTest, AMissedQos0ValueOutlivesASecondCrash) {
  MissQos0();
  Run(30);
  CrashAllAndReturn("wait 1000\nd< publish c/1 missed retain");
}

TEST_F(FailoverCorrectionsTest, AValueFromBeforeTheFirstSubscriptionIsNotRepeated) {
  Play(R"(
    p> publish 1 early once q2 retain
    p< pubrec 1 0x10
    wait 2000
    e> connect id=@e1 keep expiry=9000 keepalive=0 at=1
    e< connack
    e> subscribe 1 early q2
    e< suback 1 0x02
    e< publish early once q2 #1 retain
    e> pubrec 1
    e< pubrel 1
    e> pubcomp 1
    wait 1000
    crash
    wait 1000
    wait 1000
    e> connect id=@e1 keep expiry=9000 keepalive=0 at=1
    e< connack present
    wait 5000
  )");
}

TEST_F(FailoverCorrectionsTest, APlannedStopOfAllNodesRepeatsNoValue) {
  Play(R"(
    p> publish 1 c/1 new q1 retain
    p< puback 1
    d< publish c/1 new q1 #1
    d> puback 1
    p drops
    q drops
    d drops
    stop
  )");
  CrashAllAndReturn("wait 5000");
}

TEST_F(FailoverCorrectionsTest, AStoppingNodeQueuesTheCorrectionsThatAreNotDueYet) {
  RetainCrossing();
  Play(R"(
    stop
    p< disconnect 0x8b
    p< closed
    q< disconnect 0x8b
    q< closed
    d< disconnect 0x8b
    d< closed
    crash
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=2
    d< connack present
    d< publish c/1 second q2 #3 retain
  )");
}

TEST_F(FailoverCorrectionsTest, APublishThatItsFailedNodeWasHoldingReachesTheSubscriber) {
  Play("d drops\nwait 10");
  node().table_runs = false;
  Play("give @d2 1\nwait 10\np> publish 1 c/1 held q1 retain\nwait 10\ncrash 0\np< closed");
  node().table_runs = true;
  Play(R"(
    wait 10
    wait 1000
    wait 1000
    wait 5000
    d> connect id=@d2 keep expiry=9000 at=1
    d< connack present
    d< publish c/1 held q1 #1 retain
  )");
}

TEST_F(FailoverCorrectionsTest, APublishThatWaitsForAHandOverOutlivesAllNodes) {
  const session::PartitionId partition = node().PartitionOf(IdOf(2, "d"));
  Play("d drops\nwait 10");
  node().Want(partition, {1, 2, 0});
  Play("hold table\nwait 1000\np> publish 1 c/1 held q1 retain\nwait 10");
  for (NodeNumber each = 0; each < 3; ++each)
    node().Die(each);
  node().table_runs = true;
  node().Settle();
  ASSERT_EQ(node().OwnerOf(partition), 1);
  CrashAllAndReturn("d< publish c/1 held q1 #1 retain");
}

TEST_F(FailoverCorrectionsTest, NeitherAQos2MessageNorAWillIsRepeated) {
  Play(R"(
    p> publish 1 c/1 once q2 retain
    p< pubrec 1
    d< publish c/1 once q2 #1
    d> pubrec 1
    d< pubrel 1
    d> pubcomp 1
    w> connect id=@w1 will=c/2:offline willqos=1 willretain at=1
    w< connack
    w drops
    d< publish c/2 offline q1 #2
    d> puback 2
    wait 200
  )");
  FailAndReturn("wait 5000");
}

TEST_F(FailoverCorrectionsTest, NeitherAnOldValueNorTheSessionsOwnIsRepeated) {
  Play(R"(
    p> publish 1 c/1 old q1 retain
    p< puback 1
    d< publish c/1 old q1 #1
    d> puback 1
  )");
  Run(20);
  Play("d> publish 1 own mine q1 retain\nd< puback 1");
  FailAndReturn("wait 5000");
}

TEST_F(FailoverCorrectionsTest, ALaterMessageMakesTheCorrectionNeedless) {
  RetainUnfinished("new", Qos::kAtLeastOnce, 0);
  Play(R"(
    crash 2
    d< closed
    wait 500
    p> publish 1 c/1 newer q1 retain
    p< puback 1
    wait 1000
    wait 5000
    d> connect id=@d2 keep expiry=9000 at=0
    d< connack present
    d< publish c/1 newer q1 #20001
    wait 5000
  )");
}

// The subscriber's node has delivered the newer value, but learns only later that it is retained.
TEST_F(FailoverCorrectionsTest, AResentMessageThatFollowsAQos2ValueIsCorrected) {
  Play("p> publish 1 c/1 old q1 retain\np< puback 1\nd< publish c/1 old q1 #1\nwait 2000");
  const mqtt::MessagePtr newer = mqtt::Message::Make({.topic = "c/1",
                                                      .payload = "new",
                                                      .qos = Qos::kExactlyOnce,
                                                      .retain = true,
                                                      .received_at = node().now()});
  ForwardedPublish part{.message = newer, .dedup = {7}};
  part.scope.partitions.Add(node().PartitionOf(IdOf(2, "d")));
  node().Bring(0, 2, std::move(part));
  Play(R"(
    wait 0
    d< publish c/1 new q2 #2
    d> pubrec 2
    d< pubrel 2
    d> pubcomp 2
    d drops
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=2
    d< connack present
    d< publish c/1 old q1 #1 dup
    d> puback 1
    wait 2000
  )");
  node().Bring(0, 2, RetainedChange{.message = newer, .repair = true});
  Play("wait 0\nwait 1000\nd< publish c/1 new q2 #3 retain");
}

// The subscriber's node learns both writes long after they were made.
TEST_F(FailoverCorrectionsTest, AResentDeletionThatFollowsANewerValueIsCorrected) {
  Play("p> publish - c/1 old retain\nd< publish c/1 old\nwait 5000");
  const auto learn = [this, written_at = node().now()](std::string_view payload, TimeMs later) {
    const mqtt::MessagePtr message = mqtt::Message::Make({.topic = "c/1",
                                                          .payload = payload,
                                                          .qos = Qos::kExactlyOnce,
                                                          .retain = true,
                                                          .received_at = written_at + later});
    node().Bring(0, 2, RetainedChange{.message = message, .repair = true});
  };
  Play("wait 5000");
  learn("", 0);
  Play("wait 0\nwait 1000\nd< publish c/1 - q1 #1 retain");
  learn("new", 100);
  Play(R"(
    wait 0
    wait 1000
    d< publish c/1 new q2 #2 retain
    d> pubrec 2
    d< pubrel 2
    d> pubcomp 2
    d drops
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=2
    d< connack present
    d< publish c/1 - q1 #1 dup retain
    wait 1000
    d< publish c/1 new q2 #3 retain
  )");
}

TEST_F(FailoverCorrectionsTest, AMissedQos0ValueComesFromANodeThatHasLearntItLate) {
  node().Want(node().PartitionOf(IdOf(2, "d")), {1, 0, 2});
  Play("wait 1000\nd< disconnect 0x9c\nd< closed\nwait 2000");
  const mqtt::MessagePtr missed = mqtt::Message::Make(
      {.topic = "c/1", .payload = "new", .retain = true, .received_at = node().now()});
  node().Bring(0, 1, RetainedChange{.message = missed, .repair = true});
  Run(20);
  for (const ShardId to : {0U, 2U})
    node().Bring(1, to, RetainedChange{.message = missed, .repair = true});
  Run(3);
  Play("crash 1\nq< closed");
  Run(7);
  Play("d> connect id=@d2 keep expiry=9000 keepalive=0 at=0\nwait 1000\nd< connack present");
  Play("wait 1000\nd< publish c/1 new retain");
}

// A replay says nothing of a topic without a value.
TEST_F(FailoverCorrectionsTest, ADeletionReachesASubscriberThatWaitsForItsSuback) {
  Play("a> connect id=@a2 keepalive=0 at=2\na< connack");
  HeldMail route(&node());
  route.HoldFor<RouteChange>(1);
  Play("a> subscribe 1 new\np> publish - new value retain\na< publish new value\nwait 10");
  Play("q> publish - new - retain");
  route.Deliver();
  Play("wait 0\na< suback 1 0x00\nwait 1000\na< publish new - retain\nwait 5000");
}

// The value is published on the node that stops.
TEST_F(FailoverCorrectionsTest, APlannedStopRepeatsNoValueThoughItsEvictionIsLate) {
  Play(R"(
    r> connect id=@r2 keepalive=0 at=2
    r< connack
    r> publish 1 c/1 new q1 retain
    r< puback 1
    d< publish c/1 new q1 #1
    d> puback 1
    d drops
    r drops
    give @d2 1
    wait 1000
  )");
  for (const NodeNumber peer : {NodeNumber{0}, NodeNumber{1}}) {
    node().Tell(peer, EvictionChanged{.node = 2, .planned = true});
    node().Lose(peer, 2);
  }
  Run(7);
  Play("d> connect id=@d2 keep expiry=9000 at=0\nd< connack present\nwait 5000");
}

TEST_F(FailoverCorrectionsTest, APlannedMoveRepeatsNoValue) {
  Play(R"(
    p> publish 1 c/1 new q1 retain
    p< puback 1
    d< publish c/1 new q1 #1
    d> puback 1
    d drops
    give @d2 1
    wait 1000
    crash 2
  )");
  for (const NodeNumber peer : {NodeNumber{0}, NodeNumber{1}})
    node().Tell(peer, EvictionChanged{.node = 2, .evicted = true, .planned = true});
  Play(R"(
    wait 1000
    wait 1000
    wait 5000
    d> connect id=@d2 keep expiry=9000 at=0
    d< connack present
    wait 5000
  )");
}

}  // namespace
}  // namespace skein::shard::retained

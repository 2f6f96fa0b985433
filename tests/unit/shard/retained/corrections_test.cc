// A subscriber's last retained value becomes the stored one. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

class CorrectionsTest : public ::testing::Test {
 protected:
  CorrectionsTest() {
    Play(R"(
      p> connect id=@p0 at=0
      p< connack
      p> publish 1 c/1 old q1 retain
      p< puback 1 0x10
    )");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }

  // Node 2 misses these publishes. It serves clients again before its comparison has told it.
  void PublishWithoutNode2(const std::string& script) {
    Play("crash 2\nwait 10\n" + script);
    held_.HoldFor<RetainedChange>(4);
    Play("revive 2");
  }
  void CatchUp() {
    held_.Deliver();
    Play("wait 0");
  }

 private:
  Transcript transcript_{{.shards = 2, .nodes = 3, .fixed = true}};
  HeldMail held_{&transcript_.node()};
};

TEST_F(CorrectionsTest, SubscribersWhoGotTheOldValueGetTheNewOne) {
  PublishWithoutNode2("p> publish 2 c/1 new q1 retain\np< puback 2 0x10");
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/1
    a< suback 1 0x00
    a< publish c/1 old retain
    b> connect id=@b2 keep expiry=100 at=5
    b< connack
    b> subscribe 1 c/+ q1
    b< suback 1 0x01
    b< publish c/1 old q1 #1 retain
    b> puback 1
    b drops
  )");
  CatchUp();
  Play(R"(
    wait 1000
    a< publish c/1 new retain
    b> connect id=@b2 keep expiry=100 at=5
    b< connack present
    b< publish c/1 new q1 #2 retain
    wait 5000
  )");
}

TEST_F(CorrectionsTest, ADeletionIsToldOnlyWhereThereWasAValue) {
  PublishWithoutNode2(R"(
    p> publish - c/1 bytes:0 retain
    p> publish - c/2 brief retain
    p> publish - c/2 bytes:0 retain
    p> publish - c/3 added retain
  )");
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/#
    a< suback 1 0x00
    a< publish c/1 old retain
  )");
  CatchUp();
  Play(R"(
    wait 1000
    a< publish c/1 - retain
    a< publish c/3 added retain
    wait 5000
  )");
}

TEST_F(CorrectionsTest, SubscriptionsWithoutAReplayGetNoCorrection) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=0
    d< connack
    d> subscribe 1 c/2 q1
    d< suback 1 0x01
    d drops
  )");
  PublishWithoutNode2("p> publish 2 c/2 new q1 retain\nwait 20000\np< puback 2");
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/2 rh=2
    a< suback 1 0x00
    a> subscribe 2 $share/g/c/2
    a< suback 2 0x00
  )");
  CatchUp();
  Play(R"(
    wait 5000
    d> connect id=@d2 keep expiry=100 at=0
    d< connack present
    d< publish c/2 new q1 #1
    wait 5000
  )");
}

TEST_F(CorrectionsTest, AMessageThatArrivesByItselfNeedsNoCorrection) {
  PublishWithoutNode2("p> publish - c/1 new retain");
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/1
    a< suback 1 0x00
    a< publish c/1 old retain
  )");
  CatchUp();
  Play(R"(
    p> publish - c/1 newest retain
    a< publish c/1 newest
    wait 5000
  )");
}

TEST_F(CorrectionsTest, ASubscriptionThatCrossesAPublishGetsItsValue) {
  HeldMail slow(&node());
  slow.Hold([](ShardId /*from*/, ShardId /*to*/, const Mail& mail) {
    return std::holds_alternative<ForwardedPublish>(mail);
  });
  Play(R"(
    p> publish - c/1 new retain
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/1
    a< suback 1 0x00
    a< publish c/1 old retain
  )");
  slow.Deliver();
  Play("wait 0\nwait 1000\na< publish c/1 new retain\nwait 5000");
}

// The message comes from an outbox, and only a comparison puts it into the store.
TEST_F(CorrectionsTest, AReplayThatFollowsANewerMessageIsCorrected) {
  Play(R"(
    a> connect id=@a2 keep expiry=100 at=4
    a< connack
    a> subscribe 1 c/1 rh=2
    a< suback 1 0x00
  )");
  const mqtt::MessagePtr message = mqtt::Message::Make(
      {.topic = "c/1", .payload = "new", .retain = true, .received_at = node().now() + 1});
  const session::PartitionId partition = node().PartitionOf(IdOf(2, "a"));
  ForwardedPublish mail{.message = message};
  mail.scope.partitions.Add(partition);
  node().Bring(0, static_cast<ShardId>(4 + partition % 2), std::move(mail));
  Play(
      "wait 0\na< publish c/1 new\na> subscribe 2 c/1\na< suback 2 0x00\na< publish c/1 old "
      "retain");
  node().Bring(0, 4, RetainedChange{message});
  Play("wait 0\nwait 1000\na< publish c/1 new retain\nwait 5000");
}

TEST_F(CorrectionsTest, WithoutAFaultNoValueComesTwice) {
  std::string on_same_shard = "a";
  while (node().PartitionOf(on_same_shard) % 2 != node().PartitionOf(IdOf(2, "d")) % 2)
    on_same_shard += "a";
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=4
    d< connack
    d> subscribe 1 c/2
    d< suback 1 0x00
    p> publish - c/2 value retain
    d< publish c/2 value
    wait 300
    a> connect at=4 id=)" +
       on_same_shard + R"(
    a< connack
    a> subscribe 1 c/2
    a< suback 1 0x00
    a< publish c/2 value retain
    wait 1000
    wait 5000
  )");
}

// After the crash, both messages are retained again, but only the first is delivered again.
TEST_F(CorrectionsTest, ARepeatedQos2MessageEndsAsTheLastValue) {
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/2
    a< suback 1 0x00
    q> connect id=@q1 keep expiry=100 at=2
    q< connack
  )");
  HeldMail answers(&node());
  answers.Hold([](ShardId /*from*/, ShardId /*to*/, const Mail& mail) {
    return std::holds_alternative<PublishDone>(mail);
  });
  Play(R"(
    q> publish 1 c/2 first q1 retain
    a< publish c/2 first
    q> publish 2 c/2 second q2 retain
    a< publish c/2 second
    crash 1
    q< closed
  )");
  answers.Lose();
  Play(R"(
    wait 5000
    revive 1
    q> connect id=@q1 keep expiry=100 at=2
    q< connack present
    q> publish 1 c/2 first q1 retain dup
    q< puback 1
    a< publish c/2 first
    q> publish 2 c/2 second q2 retain dup
    q< pubrec 2
    wait 1000
    a< publish c/2 second retain
    wait 5000
  )");
}

TEST_F(CorrectionsTest, TheStoredValueFollowsAnOlderOneOfAnotherPublisher) {
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/2
    a< suback 1 0x00
    q> connect id=@q1 at=2
    q< connack
  )");
  HeldMail slow(&node());
  slow.Hold([](ShardId from, ShardId to, const Mail&) { return from < 2 && to >= 4; });
  Play(R"(
    p> publish - c/2 first retain
    wait 10
    q> publish - c/2 second retain
    a< publish c/2 second
  )");
  slow.Deliver();
  Play(R"(
    wait 0
    a< publish c/2 first
    wait 1000
    a< publish c/2 second retain
    wait 5000
  )");
}

// Two sessions of one shard. The stored value reaches them at different times.
TEST_F(CorrectionsTest, TheStoredValueForOneSessionDoesNotCountForAnother) {
  const session::PartitionId first = node().PartitionOf(IdOf(2, "d"));
  std::string second = "e";
  while (node().PartitionOf(second) % 6 != first % 6 || node().PartitionOf(second) == first)
    second += "e";
  for (const std::string& client : {std::string("d> connect id=@d2"), "e> connect id=" + second}) {
    const std::string name = client.substr(0, 1);
    Play(client + " keep expiry=100 at=4\n" + name + "< connack\n" + name + "> subscribe 1 c/1\n" +
         name + "< suback 1 0x00\n" + name + "< publish c/1 old retain");
  }
  const auto bring = [&](std::string_view payload, session::PartitionId partition) {
    ForwardedPublish mail{.message = mqtt::Message::Make({.topic = "c/1",
                                                          .payload = payload,
                                                          .qos = Qos::kAtLeastOnce,
                                                          .retain = true,
                                                          .received_at = node().now()})};
    mail.scope.partitions.Add(partition);
    node().Bring(0, static_cast<ShardId>(4 + first % 2), std::move(mail));
  };
  bring("older", first);
  bring("old", node().PartitionOf(second));
  Play("wait 0\nd< publish c/1 older\ne< publish c/1 old\nwait 1000\nd< publish c/1 old retain");
}

// Two sessions of one shard. The second one gets the repeated message for the first time.
TEST_F(CorrectionsTest, TheStoredValueFollowsARepeatedMessageThatOthersHaveHad) {
  const session::PartitionId first = node().PartitionOf(IdOf(2, "d"));
  std::string second = "e";
  while (node().PartitionOf(second) % 6 != first % 6 || node().PartitionOf(second) == first)
    second += "e";
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=4
    d< connack
    d> subscribe 1 c/2
    d< suback 1 0x00
    e> connect keep expiry=100 at=4 id=)" +
       second + R"(
    e< connack
    e> subscribe 1 c/2
    e< suback 1 0x00
    wait 5000
  )");
  const mqtt::MessagePtr message = mqtt::Message::Make({.topic = "c/2",
                                                        .payload = "first",
                                                        .qos = Qos::kExactlyOnce,
                                                        .retain = true,
                                                        .received_at = node().now()});
  const auto bring = [&](session::PartitionId partition) {
    ForwardedPublish mail;
    mail.message = message;
    mail.dedup = {/*id=*/7, /*repeated=*/true};
    mail.scope.all = false;
    mail.scope.partitions.Add(partition);
    node().Bring(0, static_cast<ShardId>(4 + first % 2), std::move(mail));
  };
  Play("wait 10");
  bring(first);
  Play(R"(
    wait 0
    d< publish c/2 first
    p> publish - c/2 second retain
    d< publish c/2 second
    e< publish c/2 second
    wait 1000
    wait 5000
  )");
  bring(node().PartitionOf(second));
  Play("wait 0\ne< publish c/2 first\nwait 1000\ne< publish c/2 second retain\nwait 5000");
}

// No queue and no outbox has the publish, since its node has ended before acknowledging it.
TEST_F(CorrectionsTest, ADurableSessionGetsAValueWhosePublishWasLostWithItsNode) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=4
    d< connack
    d> subscribe 1 c/2 q1
    d< suback 1 0x01
    d drops
    crash 2
    revive 2
    d> connect id=@d2 keep expiry=100 at=4
    d< connack present
    wait 5000
  )");
  HeldMail lost(&node());
  lost.Hold([](ShardId from, ShardId to, const Mail&) { return from < 2 && to >= 4; });
  Play("p> publish 2 c/2 new q1 retain\ncrash 0\np< closed");
  lost.Lose();
  Play("revive 0\nwait 1000\nd< publish c/2 new q1 #1 retain\nwait 5000");
}

// No outbox keeps QoS 0.
TEST_F(CorrectionsTest, ADurableSessionGetsAQos0ValueThatWasOnItsWayToAnEndingNode) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=4
    d< connack
    d> subscribe 1 c/2 q1
    d< suback 1 0x01
    d drops
    wait 10
  )");
  {
    HeldMail lost(&node());
    lost.Hold([](ShardId from, ShardId to, const Mail&) { return from < 2 && to >= 4; });
    Play("p> publish - c/2 new retain\nwait 10\ncrash 2");
    lost.Lose();
  }
  Play(R"(
    revive 2
    d> connect id=@d2 keep expiry=100 at=4
    d< connack present
    wait 1000
    d< publish c/2 new retain
    wait 5000
  )");
}

TEST_F(CorrectionsTest, NoLocalKeepsASessionsOwnValueFromIt) {
  Play(R"(
    a> connect id=@a2 at=4
    a< connack
    a> subscribe 1 c/2 nl
    a< suback 1 0x00
  )");
  HeldMail slow(&node());
  slow.Hold([](ShardId from, ShardId to, const Mail&) { return from < 2 && to >= 4; });
  Play("p> publish - c/2 first retain\nwait 10\na> publish - c/2 own retain");
  // As a disk has it: without its publisher.
  node().core(4).state().env.ports.retained->Put(mqtt::Message::Make(
      {.topic = "c/2", .payload = "own", .retain = true, .received_at = node().now()}));
  slow.Deliver();
  Play("wait 0\na< publish c/2 first\nwait 1000\nwait 5000");
}

// The client withholds its PUBACK, so MQTT demands the older message again.
TEST_F(CorrectionsTest, AQos2ValueFollowsAnOlderMessageThatIsSentAgain) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=4
    d< connack
    d> subscribe 1 c/+ q2 rh=1
    d< suback 1 0x02
    d< publish c/1 old q1 #1 retain
    p> publish 2 c/1 new q2 retain
    p< pubrec 2
    d< publish c/1 new q2 #2
    d> pubrec 2
    d< pubrel 2
    d> pubcomp 2
    p> publish 3 c/2 first q1 retain
    p< puback 3
    d< publish c/2 first q1 #3
    d drops
    p> publish 4 c/2 second q1 retain
    p< puback 4
    wait 5000
    d> connect id=@d2 keep expiry=100 at=4
    d< connack present
    d< publish c/1 old q1 #1 dup retain
    d< publish c/2 first q1 #3 dup
    d< publish c/2 second q1 #4
    wait 1000
    d< publish c/1 new q2 #5 retain
    wait 5000
  )");
}

}  // namespace
}  // namespace skein::shard::retained

// A link that ends costs subscribers no retained value. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

class LinkCorrectionsTest : public ::testing::Test {
 protected:
  LinkCorrectionsTest() { Play("p> connect id=@p0 keepalive=0 at=0\np< connack"); }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  void Run(int seconds) {
    for (int second = 0; second < seconds; ++second)
      Play("wait 1000\nbeat");
  }
  // Node 1 relays the subscriber, and never gets the value. The subscriber returns at node 2.
  void MissAndTakeOver() {
    Play(R"(
      d> connect id=@d2 keep expiry=9000 keepalive=0 at=1
      d< connack
      d> subscribe 1 c/+
      d< suback 1 0x00
      wait 5000
    )");
    HeldMail lost(&node());
    lost.HoldFor<RelayData>(1);
    Play("p> publish - c/1 lost retain\nwait 2000");
    lost.Lose();
    Play(R"(
      e> connect id=@d2 keep expiry=9000 keepalive=0 at=2
      d< disconnect 0x8e
      d< closed
      e< connack present
    )");
  }
  void SubscribeWithQos1() {
    Play("d> connect id=@d2 keep expiry=9000 keepalive=0 at=2\nd< connack");
    Play("d> subscribe 1 c/1 q1\nd< suback 1 0x01\nwait 5000");
  }
  mqtt::MessagePtr MessageOf(const std::string& payload) {
    return mqtt::Message::Make({.topic = "c/1",
                                .payload = payload,
                                .qos = Qos::kAtLeastOnce,
                                .retain = true,
                                .received_at = node().now()});
  }

 private:
  Transcript transcript_{{.nodes = 3, .copies = 3}};
};

TEST_F(LinkCorrectionsTest, AClientThatIsBackBeforeItsEdgeIsMissedGetsItsQos0Values) {
  MissAndTakeOver();
  Play("crash 1\nwait 1000\nbeat\nwait 300\nwait 1000\ne< publish c/1 lost retain");
  Run(20);
}

TEST_F(LinkCorrectionsTest, ItGetsThemAlsoIfItsPartitionMovesBeforeTheReview) {
  MissAndTakeOver();
  Play("crash 1\nwait 1000");
  node().Give(node().PartitionOf(IdOf(2, "d")), 0);
  Play(R"(
    wait 100
    e< disconnect 0x9c
    e< closed
    e> connect id=@d2 keep expiry=9000 keepalive=0 at=0
    e< connack present
    wait 1000
    e< publish c/1 lost retain
  )");
  Run(20);
}

TEST_F(LinkCorrectionsTest, AClientGetsItsQos0ValuesThoughItsEdgeLosesALinkWhileItDrains) {
  MissAndTakeOver();
  node().Tell(2, EvictionChanged{.node = 1, .planned = true});
  Play("part 1 2\njoin 1 2\nwait 1000\nbeat\nwait 300\nwait 1000\ne< publish c/1 lost retain");
  Run(20);
}

TEST_F(LinkCorrectionsTest, AClientThatADrainHasSentAwayGetsTheQos0ValuesThatItsLinkHasLost) {
  Play(R"(
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=1
    d< connack
    d> subscribe 1 c/+
    d< suback 1 0x00
    wait 5000
  )");
  HeldMail lost(&node());
  lost.HoldFor<RelayData>(1);
  Play("p> publish - c/1 lost retain\nwait 2000");
  node().Tell(1, NodeRetired{.planned = true});
  Play("wait 100\nd< closed");
  lost.Lose();
  Play("crash 1");
  Run(7);
  Play(R"(
    e> connect id=@d2 keep expiry=9000 keepalive=0 at=2
    e< connack present
    wait 1000
    e< publish c/1 lost retain
  )");
  Run(20);
}

TEST_F(LinkCorrectionsTest, ATakeoverLongBeforeAFailureRepeatsNothing) {
  MissAndTakeOver();
  Run(20);
  Play("crash 1");
  Run(5);
}

TEST_F(LinkCorrectionsTest, AMissedQos0ValueOutlivesAFailureBeforeTheConnack) {
  const std::string connect = "d> connect id=@d2 keep expiry=9000 keepalive=0 at=";
  Play(connect + "1\nd< connack\nd> subscribe 1 c/+\nd< suback 1 0x00\ncrash 1\nd< closed");
  Play("revive 1\nwait 1000\np> publish - c/1 missed retain");
  Run(20);
  HeldMail unanswered(&node());
  unanswered.HoldFor<CopyAnswer>(2);
  Play(connect + "2\nwait 200");
  unanswered.Lose();
  Play("crash 2\nd< closed");
  Run(7);
  Play(connect + "0\nd< connack present\nwait 1000\nd< publish c/1 missed retain");
}

// Only the publisher's node sees that the repeated publish replaces another value.
TEST_F(LinkCorrectionsTest, ARepeatedPublishFollowsAValueThatTheSessionsNodeHasNeverStored) {
  SubscribeWithQos1();
  const std::string connect = "q> connect id=@q1 keep expiry=9000 keepalive=0 at=1\n";
  Play(connect + "q< connack");
  HeldMail answers(&node());
  answers.HoldFor<PublishDone>(1);
  Play("q> publish 1 c/1 once q2 retain\nd< publish c/1 once q1 #1\nd> puback 1\nwait 200");
  Play("crash 1\nq< closed");
  answers.Lose();
  Play("revive 1");
  Run(20);
  node().on_mail = [](ShardId /*from*/, ShardId to, Mail* mail) {
    auto* const part = std::get_if<ForwardedPublish>(mail);
    if (to == 2 && part != nullptr && part->message->payload() == "later") part->retained_at = 0;
    return to != 2 || !std::holds_alternative<RetainedChange>(*mail);
  };
  Play("p> publish - c/1 later retain\nd< publish c/1 later");
  Run(20);
  Play(connect + "q< connack present\nq> publish 1 c/1 once q2 retain dup\nq< pubrec 1");
  Play("wait 10\nwait 1000\nd< publish c/1 once q1 #2 retain");
}

// The publisher's node is the session's. Only node 0 has stored the value that is replaced.
TEST_F(LinkCorrectionsTest, ARepeatedPublishFollowsAValueThatALinksFailureHasKeptFromTheStore) {
  SubscribeWithQos1();
  const std::string connect = "q> connect id=@q2 keep expiry=9000 keepalive=0 at=2\n";
  Play(connect + "q< connack");
  HeldMail answers(&node());
  answers.HoldFor<PublishDone>(2);
  Play("q> publish 1 c/1 once q2 retain\nd< publish c/1 once q1 #1\nd> puback 1\nwait 200");
  Play("crash 2\nq< closed\nd< closed");
  answers.Lose();
  Play("revive 2");
  Run(20);
  Play("d> connect id=@d2 keep expiry=9000 keepalive=0 at=2\nd< connack present");
  Play("part 0 2\nwait 100\njoin 0 2\nwait 100");
  node().on_mail = [](ShardId /*from*/, ShardId to, Mail* mail) {
    auto* const part = std::get_if<ForwardedPublish>(mail);
    if (to == 2 && part != nullptr && part->message->payload() == "later") part->retained_at = 0;
    return to != 2 || !std::holds_alternative<RetainedChange>(*mail);
  };
  Play("p> publish - c/1 later retain\nd< publish c/1 later");
  Run(3);
  Play(connect + "q< connack present\nq> publish 1 c/1 once q2 retain dup\nq< pubrec 1");
  Play("wait 10\nwait 1000\nd< publish c/1 once q1 #20001 retain");
}

// A late will is stored under the time when it came due.
TEST_F(LinkCorrectionsTest, ALateWillThatIsSaidToBeOwedComesOnce) {
  SubscribeWithQos1();
  ForwardedPublish will{.message = MessageOf("gone"), .dedup = {7, /*repeated=*/true}};
  will.retained_at = node().now() - 3'000;
  const session::PartitionId partition = node().PartitionOf(IdOf(2, "d"));
  will.scope.partitions.Add(partition);
  node().Bring(0, 2, std::move(will));
  Play("wait 10\nd< publish c/1 gone q1 #1\nd> puback 1");
  node().Bring(0, 2, RetainedOwed{partition, "c/1"});
  Run(25);
}

TEST_F(LinkCorrectionsTest, TheHeirReviewsAPartitionWhoseOwnerIsKilledDuringItsDrain) {
  SubscribeWithQos1();
  node().table_runs = false;
  Play("give @d2 1\nd< disconnect 0x9c\nd< closed");
  // Node 2 has had the others retain a publish, and holds the part for the moving partition.
  for (const ShardId to : {0, 1})
    node().Bring(2, to,
                 ForwardedPublish{.message = MessageOf("held"), .retained_at = node().now()});
  Play("wait 10\ncrash 2");
  node().Tell(1, EvictionChanged{.node = 2, .evicted = true, .planned = true});
  Play("wait 300");
  node().table_runs = true;
  Run(7);
  Play(R"(
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=0
    d< connack present
    d< publish c/1 held q1 #1 retain
  )");
}

// The parameter: the hand-over has begun, and the coordinator has not answered.
class UnfinishedDrainTest : public LinkCorrectionsTest,
                            public ::testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(HandOver, UnfinishedDrainTest, ::testing::Bool());

TEST_P(UnfinishedDrainTest, TheFailoverRepeatsNoValue) {
  SubscribeWithQos1();
  Play("p> publish 1 c/1 new q1 retain\np< puback 1\nd< publish c/1 new q1 #1\nd> puback 1");
  Play("d drops");
  node().table_runs = false;
  for (const NodeNumber peer : {NodeNumber{0}, NodeNumber{1}})
    node().Tell(peer, EvictionChanged{.node = 2, .planned = true});
  if (GetParam()) Play("give @d2 1");
  node().Stop(2);
  Play("wait 100");
  node().Die(2);
  for (const NodeNumber peer : {NodeNumber{0}, NodeNumber{1}}) {
    node().Lose(peer, 2);
    node().Tell(peer, EvictionChanged{.node = 2, .evicted = true, .planned = true});
  }
  node().table_runs = true;
  Play(GetParam() ? "wait 100" : "take @d2 1");
  Run(7);
  Play("d> connect id=@d2 keep expiry=9000 keepalive=0 at=0\nd< connack present");
  Run(3);
}

// Node 1 relays the subscriber. Only the old owner sees that its link to that edge ends.
TEST_F(LinkCorrectionsTest, TheHeirReviewsAPartitionWhoseOldOwnerLosesALink) {
  const std::string connect = "d> connect id=@d2 keep expiry=9000 keepalive=0 at=";
  Play(connect + "1\nd< connack\nd> subscribe 1 c/+\nd< suback 1 0x00\nwait 5000");
  HeldMail lost(&node());
  lost.HoldFor<RelayData>(1);
  Play("p> publish - c/1 lost retain\ngive @d2 0\nd< closed\nwait 100");
  lost.Lose();
  Play("part 1 2\nwait 100\njoin 1 2");
  Run(3);
  Play(connect + "0\nd< connack present\nwait 1000\nd< publish c/1 lost retain");
}

// Node 0 has retained a publish for the offline partition, and ends before it has sent it.
TEST_F(LinkCorrectionsTest, AFailoverReviewsAPartitionThoughItsOwnerHasStoppedAsPlanned) {
  SubscribeWithQos1();
  Play("d drops\np drops");
  node().table_runs = false;
  node().Stop(2);
  Play("wait 100\ncrash 2");
  for (const ShardId to : {0, 1})
    node().Bring(1 - to, to,
                 ForwardedPublish{.message = MessageOf("held"), .retained_at = node().now()});
  node().Stop(0);
  node().Stop(1);
  Play("wait 200\ncrash 0\ncrash 1");
  node().table_runs = true;
  Play("revive 0\nrevive 1\nwait 100\ntake @d2 0\nwait 2000\nrevive 2");
  Run(7);
  Play(R"(
    d> connect id=@d2 keep expiry=9000 keepalive=0 at=0
    d< connack present
    d< publish c/1 held q1 #1 retain
  )");
}

TEST_F(LinkCorrectionsTest, AValueThatPrecedesTheRoutesOfANewLinkReachesATransientSubscriber) {
  Play(R"(
    t> connect id=@t1 keepalive=0 at=1
    t< connack
    t> subscribe 1 c/+
    t< suback 1 0x00
    wait 5000
    part 0 1
    wait 100
  )");
  HeldMail slow(&node());
  slow.HoldFor<RouteReset, RouteChange, RouteReady>(0);
  Play("join 0 1\nwait 100\np> publish - c/1 early retain\nwait 100");
  slow.Deliver();
  Play("wait 1000\nt< publish c/1 early retain");
  Run(5);
}

}  // namespace
}  // namespace skein::shard::retained

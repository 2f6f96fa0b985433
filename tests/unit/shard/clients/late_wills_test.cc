// A will never follows the messages of its client's next connection. See three_nodes.h.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

// Node 1 owns the device's id. The watcher is at node 2.
class LateWillTest : public ::testing::Test {
 protected:
  explicit LateWillTest(bool fixed = true)
      : transcript_({.shards = 2, .nodes = 3, .fixed = fixed}) {
    Play(R"(
      w> connect id=@w2 at=4
      w< connack
      w> subscribe 1 state
      w< suback 1 0x00
    )");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  void ConnectOld(int at) {
    Play("a> connect id=@a1 will=state:offline at=" + std::to_string(at) + "\na< connack");
  }
  // The node gets no mail until EndStall().
  void Stall(int stalled) {
    held_.Hold([stalled](ShardId from, ShardId to, const Mail&) {
      return from / 2 != stalled && to / 2 == stalled;
    });
  }
  void EndStall() { held_.Deliver(); }
  void ServeNewAfterASecond(int at) {
    Play("b> connect id=@a1 will=state:later at=" + std::to_string(at));
    Play("wait 1000\nb< connack\nb> publish - state online\nw< publish state online");
  }
  void ExpectOnlyTheNewWill() { Play("wait 300\nwait 20000\nb drops\nw< publish state later"); }

 private:
  Transcript transcript_;
  HeldMail held_{&transcript_.node()};
};

// The coordinator evicts node 1, which has the only copy of the device's partition.
class OfflinePartitionWillTest : public LateWillTest {
 protected:
  OfflinePartitionWillTest() : LateWillTest(/*fixed=*/false) { ConnectOld(0); }
  void EvictAndWait(const std::string& expected = "") {
    node().SetMembers(0, {0, 2});
    node().SetMembers(2, {0, 2});
    Play("wait 20000\n" + expected);
  }
};

// Node 1 has neither its lease nor all links, so the will waits while the device is back.
class WaitingWillTest : public ::testing::Test {
 protected:
  WaitingWillTest() {
    Play(R"(
      w> connect id=@w1 at=1
      w< connack
      w> subscribe 1 state
      w< suback 1 0x00
      a> connect id=@a1 keep expiry=100 will=state:offline at=1
      a< connack
    )");
    transcript_.node().SetLease(1, false);
    Play("part 1 0\na drops\nb> connect id=@a1 keep expiry=100 at=1\nb< connack present\nwait 100");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }

 private:
  Transcript transcript_{{.nodes = 3, .copies = 2}};
};

TEST_F(WaitingWillTest, ASuccessorsQos0MessageDropsIt) {
  Play("b> publish - state online\nw< publish state online\njoin 1 0");
  node().SetLease(1, true);
  Play("wait 100\nwait 5000");
}

TEST_F(WaitingWillTest, OtherwiseItIsPublishedOnceTheNodeIsBack) {
  Play("b> ping\nb< pingresp\njoin 1 0\nw< publish state offline");
}

TEST_F(LateWillTest, AStalledOwnerDropsTheWillOfAClosedConnection) {
  ConnectOld(0);
  Stall(1);
  Play("a drops");
  ServeNewAfterASecond(4);
  EndStall();
  ExpectOnlyTheNewWill();
}

TEST_F(LateWillTest, AStalledOwnerDropsTheWillOfATakeover) {
  ConnectOld(0);
  Stall(1);
  ServeNewAfterASecond(4);
  EndStall();
  Play("wait 0\na< disconnect 0x8e\na< closed");
  ExpectOnlyTheNewWill();
}

TEST_F(LateWillTest, AStalledOwnerReadsItsMailBeforeItPublishesTheWillOfItsOwnClient) {
  ConnectOld(2);
  Stall(1);
  ServeNewAfterASecond(4);
  for (const ShardId shard : {2, 3})
    node().core(shard).state().env.NoteStall(1'000);
  Play("a drops");
  EndStall();
  ExpectOnlyTheNewWill();
}

TEST_F(LateWillTest, TheWillOfAStalledEdgeIsDropped) {
  ConnectOld(0);
  Stall(0);
  ServeNewAfterASecond(4);
  EndStall();
  Play("wait 0\na< disconnect 0x8e\na< closed");
  ExpectOnlyTheNewWill();
}

TEST_F(LateWillTest, ADurableSuccessorOvertakesTheWill) {
  ConnectOld(0);
  Stall(0);
  Play(R"(
    b> connect id=@a1 keep expiry=100 will=state:later at=2
    wait 1000
    b< connack
  )");
  EndStall();
  Play("wait 0\na< disconnect 0x8e\na< closed");
  ExpectOnlyTheNewWill();
}

TEST_F(LateWillTest, TheSuccessorWaitsForAWillThatIsUnderWayToAStalledSubscriber) {
  ConnectOld(0);
  Stall(2);
  Play(R"(
    a drops
    b> connect id=@a1 at=0
    wait 2000
  )");
  EndStall();
  Play("wait 0\nw< publish state offline\nb< connack");
}

TEST_F(LateWillTest, ButNotForLong) {
  ConnectOld(0);
  Stall(2);
  Play("a drops\nb> connect id=@a1 at=0\nwait 4000\nb< connack");
}

TEST_F(LateWillTest, AWillThatWaitsForAnOfflineSubscriberIsDropped) {
  Play(R"(
    d> connect id=@d2 keep expiry=100 at=4
    d< connack
    d> subscribe 1 state q1
    d< suback 1 0x01
    d drops
    w drops
    a> connect id=@a1 will=state:offline willqos=1 at=0
    a< connack
    crash 2
    a drops
    b> connect id=@a1 at=0
    wait 4000
    b< connack
    b> publish 1 state online q1
    wait 1000
    revive 2
    b< puback 1
    d> connect id=@d2 keep expiry=100 at=4
    d< connack present
    d< publish state online q1 #1
    wait 20000
  )");
}

// The owner has not heard of the second connection, and takes the first one for alive.
TEST_F(LateWillTest, AnOlderConnectionOvertakesNoWill) {
  Play("a> connect id=@a1 at=0\na< connack\npart 1 2\nwait 10");
  Play(R"(
    b> connect id=@a1 will=state:later at=4
    b< connack
    b drops
    join 1 2
    w< publish state later
  )");
}

TEST_F(LateWillTest, AWillThatWaitsForAnOfflineOwnerIsDropped) {
  ConnectOld(0);
  Play(R"(
    crash 1
    a drops
    wait 10
    b> connect id=@a1 at=4
    b< connack
    b> publish - state online
    w< publish state online
    wait 20000
    revive 1
    wait 300
    wait 20000
  )");
}

TEST_F(OfflinePartitionWillTest, ASuccessorAtAnotherNodeDropsIt) {
  Play("crash 1\na drops\nwait 10\nb> connect id=@a1 keepalive=0 at=4\nb< connack");
  Play("b> publish - state online\nw< publish state online");
  EvictAndWait();
}

TEST_F(OfflinePartitionWillTest, SoDoesOneThatWasServedWhileTheOwnerWasSilent) {
  Stall(1);
  Play("a drops\nwait 10");
  ServeNewAfterASecond(4);
  Play("crash 1");
  EvictAndWait();
}

TEST_F(OfflinePartitionWillTest, OtherwiseItsEdgePublishesIt) {
  Play("crash 1\na drops");
  EvictAndWait("w< publish state offline");
}

// An outbox keeps only the message's own time, by which its receiver sees that it is outdated.
TEST_F(LateWillTest, ARetainedOneHasTheTimeWhenItCameDueAndItsWholeExpiry) {
  Play("a> connect id=@a1 will=state:offline willretain willexpiry=1 at=0\na< connack");
  Stall(1);
  const TimeMs due_at = node().now();
  Play("a drops\nwait 2000");
  EndStall();
  TimeMs sent_as_of = 0;
  node().on_mail = [&sent_as_of](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
    if (const auto* const part = std::get_if<ForwardedPublish>(mail))
      sent_as_of = part->message->received_at();
    return true;
  };
  Play("wait 0\nwait 300\nw< publish state offline expiry=1");
  node().on_mail = nullptr;
  EXPECT_EQ(sent_as_of, due_at);
}

TEST_F(LateWillTest, WithoutASuccessorTheLateWillIsPublished) {
  ConnectOld(0);
  Stall(1);
  Play("a drops\nwait 2000");
  EndStall();
  Play("wait 0\nwait 300\nw< publish state offline");
}

}  // namespace
}  // namespace skein::shard::clients

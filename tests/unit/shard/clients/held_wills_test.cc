// `cluster.hold_wills_ms`. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

// The parameter has the words of CONNECT that choose the kind of session. Node 1 owns the device's
// id, and the watcher is at node 2.
class HeldWillTest : public ::testing::TestWithParam<const char*> {
 protected:
  HeldWillTest() {
    Play("w> connect id=@w2 at=4\nw< connack\nw> subscribe 1 state\nw< suback 1 0x00");
    Connect("u");
  }
  void Connect(const std::string& user) {
    Play("a> connect id=@a1 user=" + user + " will=state:offline willretain at=0 " + GetParam() +
         "\na< connack");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  void DrainTheEdge() {
    node().Tell(0, NodeRetired{.planned = true});
    Play("wait 100\na< disconnect 0x8b\na< closed\nwait 500");
  }
  void MoveThePartition() {
    const session::PartitionId partition = node().PartitionOf(shard::IdOf(1, "a"));
    node().Give(partition, 2);
    Play("wait 100\nwait 100\nwait 100");
    ASSERT_EQ(node().OwnerOf(partition), 2);
  }
  void ExpectTheWillAfterItsTime() { Play("wait 8000\nwait 2500\nw< publish state offline"); }

 private:
  Transcript transcript_{{.shards = 2, .nodes = 3, .copies = 2, .hold_wills_ms = 10'000}};
};
INSTANTIATE_TEST_SUITE_P(Sessions, HeldWillTest,
                         ::testing::Values("", "keep", "keep expiry=100",
                                           "keep expiry=100 willdelay=1"));

TEST_P(HeldWillTest, ItIsDroppedWhenTheDeviceReturns) {
  DrainTheEdge();
  Play("wait 5000\nb> connect id=@a1 user=u at=4\nb< connack\nwait 60000");
  EXPECT_FALSE(node().Retains(2, "state"));
}

TEST_P(HeldWillTest, ItIsPublishedOnceIfTheDeviceStaysAway) {
  DrainTheEdge();
  ExpectTheWillAfterItsTime();
  EXPECT_EQ(node().Retains(2, "state"), "offline");
  Play("crash 1\nwait 200000");
}

TEST_P(HeldWillTest, ItEndsWithItsUser) {
  DrainTheEdge();
  node().authenticator().removed_user = "u";
  Play("wait 8000\nwait 2500\nwait 60000");
  EXPECT_FALSE(node().Retains(2, "state"));
}

TEST_P(HeldWillTest, ItEndsWithItsCredentialAtTheNextOwner) {
  DrainTheEdge();
  MoveThePartition();
  node().authenticator().revoked_proof = 1;
  Play("wait 8000\nwait 2500\nwait 60000");
  EXPECT_FALSE(node().Retains(2, "state"));
}

using ClaimedHeldWillTest = HeldWillTest;
INSTANTIATE_TEST_SUITE_P(Transient, ClaimedHeldWillTest, ::testing::Values(""));

TEST_P(ClaimedHeldWillTest, ItEndsWithItsCredentialThoughOnlyTheNextOwnerHearsOfItsEnd) {
  HeldMail releases(&node());
  releases.HoldFor<ClientRelease>(2 + node().PartitionOf(shard::IdOf(1, "a")) % 2);
  DrainTheEdge();
  MoveThePartition();
  releases.Lose();
  node().authenticator().revoked_proof = 1;
  Play("wait 8000\nwait 2500\nwait 60000");
  EXPECT_FALSE(node().Retains(2, "state"));
}

TEST_P(HeldWillTest, ItEndsWithALoginThatOnlyItsEdgeCanRecheck) {
  Play("a> disconnect expiry=0\na< closed\nwait 100");
  Connect("watched");
  DrainTheEdge();
  node().authenticator().watched.back()->revoked = true;
  node().SetRules(nullptr);
  Play("wait 1000\nwait 7000\nwait 2500\nwait 60000");
  EXPECT_FALSE(node().Retains(2, "state"));
}

TEST_P(HeldWillTest, ItMovesWithItsPartition) {
  DrainTheEdge();
  MoveThePartition();
  ExpectTheWillAfterItsTime();
}

TEST_P(HeldWillTest, TheNextOwnerDropsIt) {
  DrainTheEdge();
  Play(
      "crash 1\nwait 100\nb> connect id=@a1 user=u expiry=100 at=4\nwait 1000\nb< connack\nwait "
      "60000");
}

TEST_P(HeldWillTest, ANextOwnerThatFindsItOverdueKeepsItsTime) {
  DrainTheEdge();
  Play(R"(
    b> connect id=@b2 at=4
    b< connack
    b> publish - state online retain
    w< publish state online
    sneak 11000
    crash 1
    wait 1500
  )");
  EXPECT_EQ(node().Retains(2, "state"), "online");
}

TEST_P(HeldWillTest, ADeviceThatReturnsBeforeItsOldConnectionHasEndedHasNoWill) {
  node().link(1).closes_when_told = false;
  node().Tell(0, NodeRetired{.planned = true});
  Play("wait 100\na< disconnect 0x8b\na< closed");
  Play("b> connect id=@a1 user=u at=4\nb< connack\nwait 60000");
}

TEST_P(HeldWillTest, ADeviceThatReturnsUnderAnotherIdEndsOnline) {
  DrainTheEdge();
  Play(R"(
    b> connect id=@b2 at=4
    b< connack
    b> publish - state online retain
    w< publish state online
  )");
  Play("wait 8000\nwait 2500\nwait 60000");
  EXPECT_EQ(node().Retains(2, "state"), "online");
}

TEST_P(ClaimedHeldWillTest, ItYieldsToAValueThatIsOlderThanTheOwnersNewsOfItsEnd) {
  HeldMail releases(&node());
  releases.HoldFor<ClientRelease>(2 + node().PartitionOf(shard::IdOf(1, "a")) % 2);
  DrainTheEdge();
  Play(R"(
    b> connect id=@b2 at=4
    b< connack
    b> publish - state online retain
    w< publish state online
    wait 100
  )");
  releases.Deliver();
  Play("wait 8000\nwait 2500\nwait 60000");
  EXPECT_EQ(node().Retains(2, "state"), "online");
}

// The parameter has the words of a CONNECT whose device may well return under another id.
class UnheldWillTest : public ::testing::TestWithParam<const char*> {};
INSTANTIATE_TEST_SUITE_P(Connects, UnheldWillTest,
                         ::testing::Values("id=@a1", "id=@a0", "id= willretain",
                                           "id= willretain expiry=100"));

TEST_P(UnheldWillTest, ItIsPublishedAtOnce) {
  Transcript test({.shards = 2, .nodes = 3, .copies = 2, .hold_wills_ms = 10'000});
  test.Play(Script("w> connect id=@w2 at=4\nw< connack\nw> subscribe 1 state\nw< suback 1 0x00"));
  test.PlayAndCount(Script(std::string("a> connect ") + GetParam() + " will=state:offline at=0"));
  test.node().Tell(0, NodeRetired{.planned = true});
  EXPECT_EQ(test.PlayAndCount("wait 100")["w"], 1);
}

TEST_P(HeldWillTest, OtherWillsAreNotHeld) {
  const bool delayed = std::string(GetParam()).ends_with("willdelay=1");
  Play(std::string("a drops\n") + (delayed ? "wait 1100\n" : "") + "w< publish state offline");
}

// The edge has not heard the owner's answer, and releases its claim again on a new link.
TEST(HeldWillOnceTest, AWillThatIsHeldTwiceArrivesOnce) {
  Transcript test({.shards = 2, .nodes = 3, .copies = 2, .hold_wills_ms = 1'000});
  test.Play(Script(R"(
    w> connect id=@w2 keep expiry=100 at=4
    w< connack
    w> subscribe 1 state q1
    w< suback 1 0x01
    a> connect id=@a1 will=state:offline willqos=2 willretain at=0
    a< connack
  )"));
  HeldMail answers(&test.node());
  answers.Hold(
      [](ShardId, ShardId, const Mail& mail) { return std::holds_alternative<ClaimAnswer>(mail); });
  test.node().Tell(0, NodeRetired{.planned = true});
  test.Play(
      "wait 100\na< disconnect 0x8b\na< closed\nwait 1500\n"
      "w< publish state offline q1 #1\nw> puback 1");
  answers.Lose();
  test.Play("part 0 1\njoin 0 1\nwait 1500\nwait 1500");
}

// The next owner would find the will in its session, and publish it under another id.
TEST(HeldWillOnceTest, AWillStaysHeldUntilItsCopiesKnowOfIt) {
  Transcript test({.nodes = 3, .copies = 2, .hold_wills_ms = 1'000});
  test.Play(Script(R"(
    w> connect id=@w2 keep expiry=100 at=2
    w< connack
    w> subscribe 1 state
    w< suback 1 0x00
    a> connect id=@a1 keep expiry=100 will=state:offline willqos=2 at=0
    a< connack
  )"));
  HeldMail frames(&test.node());
  frames.Hold([](ShardId from, ShardId, const Mail& mail) {
    return from == 1 && std::holds_alternative<CopiedFrame>(mail);
  });
  test.node().Tell(0, NodeRetired{.planned = true});
  test.Play("wait 100\na< disconnect 0x8b\na< closed\nwait 1200");
  frames.Lose();
  test.Play("crash 1\nw< publish state offline\nwait 5000");
}

TEST(HeldWillOnceTest, ARetainedWillWithQos0ReachesASubscriberThatIsMoving) {
  Transcript test({.nodes = 3, .copies = 3, .keep_connections = true, .hold_wills_ms = 1'000});
  test.Play(Script(R"(
    w> connect id=@w2 keep expiry=100 at=2
    w< connack
    w> subscribe 1 state
    w< suback 1 0x00
    a> connect id=@a1 keep expiry=100 will=state:offline willretain at=0
    a< connack
    wait 5000
  )"));
  test.node().Tell(0, NodeRetired{.planned = true});
  test.Play("wait 100\na< disconnect 0x8b\na< closed");
  test.node().table_runs = false;
  test.Play(Script("give @w2 1\nwait 10\nwait 1200"));
  EXPECT_EQ(test.node().Retains(2, "state"), "offline");
  test.node().table_runs = true;
  test.Play("wait 10\nwait 10\nwait 1000\nw< publish state offline retain\nwait 5000");
}

}  // namespace
}  // namespace skein::shard::clients

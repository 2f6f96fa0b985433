// Transient clients, which are served where they connect. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

class EdgeTest : public ::testing::Test {
 protected:
  EdgeTest() {
    Play(R"(
      w> connect id=@w2 at=4
      w< connack
      w> subscribe 1 wills
      w< suback 1 0x00
    )");
  }
  void Play(const std::string& script) { t_.Play(Script(script)); }

  Transcript t_{{.shards = 2, .nodes = 3, .copies = 2}};
};

TEST_F(EdgeTest, TheOwnerHearsOfTheBeginningAndTheEndOnly) {
  int to_owner = 0;
  t_.node().on_mail = [&](ShardId from, ShardId to, Mail*) {
    to_owner += from / 2 == 0 && to / 2 == 1 ? 1 : 0;
    return true;
  };
  Play(R"(
    a> connect id=@a1 will=wills:gone at=0
    a< connack
    a> publish 1 wills hello q1
    a< puback 1
    w< publish wills hello
  )");
  EXPECT_EQ(to_owner, 1);
  Play("a drops\nw< publish wills gone");
  EXPECT_EQ(to_owner, 2);
}

TEST_F(EdgeTest, TheOlderConnectionEndsBeforeTheNextOneIsAccepted) {
  Play(R"(
    a> connect id=@a1 will=wills:gone at=0
    a< connack
  )");
  t_.node().on_mail = [](ShardId, ShardId, Mail* mail) {
    return !std::holds_alternative<ClientRelease>(*mail);
  };
  Play(R"(
    b> connect id=@a1 at=4
    a< disconnect 0x8e
    a< closed
    wait 999
    wait 1
    b< connack
  )");
}

TEST_F(EdgeTest, DurableAndTransientClientsTakeTheIdFromEachOther) {
  Play(R"(
    a> connect id=@a1 will=wills:gone at=0
    a< connack
    b> connect id=@a1 keep expiry=100 at=4
    a< disconnect 0x8e
    a< closed
    w< publish wills gone
    b< connack
    c> connect id=@a1 at=0
    b< disconnect 0x8e
    b< closed
    c< connack
    c drops
    d> connect id=@a1 keep expiry=100 at=4
    d< connack
  )");
}

TEST_F(EdgeTest, AnotherUserEvictsNobody) {
  Play(R"(
    a> connect id=@a1 user=alice at=0
    a< connack
    b> connect id=@a1 user=mallory at=4
    b< connack 0x85
    b< closed
    c> connect id=@a1 user=mallory keep expiry=100 at=4
    c< connack 0x85
    c< closed
  )");
}

TEST_F(EdgeTest, NeitherAMoveNorAFailoverDisconnectsIt) {
  Play(R"(
    a> connect id=@a0 will=wills:gone at=0
    a< connack
  )");
  const session::PartitionId partition = PartitionOf(shard::IdOf(0, "a"), 256);
  t_.node().Want(partition, {1, 2});
  Play("wait 100\nwait 100\nwait 100");
  ASSERT_EQ(t_.node().OwnerOf(partition), 1);
  Play("crash 1");
  ASSERT_EQ(t_.node().OwnerOf(partition), 2);
  Play(R"(
    b> connect id=@a0 at=4
    a< disconnect 0x8e
    a< closed
    w< publish wills gone
    b< connack
  )");
}

// Seed 20841 of 8d1647b's simulator at --calm 6.
TEST_F(EdgeTest, ADisconnectThatComesAfterATakeoverIsNotConfirmed) {
  Play(R"(
    a> connect id=@a0 will=wills:gone at=2
    a< connack
    hold table
    part 0 1
    b> connect id=@a0 at=0
    w< publish wills gone
    b< connack
    a> disconnect
    join 0 1
    a< disconnect 0x8e
    a< closed
  )");
}

TEST_F(EdgeTest, WithoutTheOwnerBothAreServedAndTheYoungerOneStays) {
  Play(R"(
    part 0 1
    part 1 2
    a> connect id=@a1 at=0
    a< connack
    wait 10
    b> connect id=@a1 at=4
    b< connack
    join 1 2
    join 0 1
    a< disconnect 0x8e
    a< closed
  )");
}

TEST_F(EdgeTest, AnOldClaimDoesNotEndAYoungerDurableSession) {
  Play(R"(
    part 0 1
    a> connect id=@a1 at=0
    a< connack
    wait 10
    b> connect id=@a1 keep expiry=100 at=4
    b< connack
    b drops
    join 0 1
    a< disconnect 0x8e
    a< closed
    b> connect id=@a1 keep expiry=100 at=4
    b< connack present
  )");
}

TEST_F(EdgeTest, AClockThatIsAheadLocksNobodyOut) {
  t_.node().on_mail = [](ShardId from, ShardId, Mail* mail) {
    if (auto* claim = std::get_if<ClientClaim>(mail); claim != nullptr && from < 2)
      claim->connected_at += 60'000;
    return true;
  };
  Play(R"(
    a> connect id=@a1 at=0
    a< connack
    b> connect id=@a1 at=4
    a< disconnect 0x8e
    a< closed
    b< connack
  )");
}

TEST_F(EdgeTest, WillsOutliveTheirEdgeAlsoWhereItOwnsTheId) {
  Play(R"(
    a> connect id=@a1 will=wills:gone at=0
    a< connack
    b> connect id=@b0 will=wills:gone at=0
    b< connack
    c> connect id=@c0 will=wills:never at=0
    c< connack
    c> disconnect
    c< closed
    crash 0
    a< closed
    b< closed
    w< publish wills gone
    w< publish wills gone
    revive 0
    wait 1000
  )");
}

TEST_F(EdgeTest, ALinkThatBreaksPublishesNoWill) {
  Play(R"(
    a> connect id=@a1 will=wills:never at=0
    a< connack
    part 0 1
    a> disconnect
    wait 20000
    a< closed
    join 0 1
  )");
}

TEST_F(EdgeTest, ALateWillDoesNotReplaceWhatTheClientHasRetainedSince) {
  Play(R"(
    a> connect id=@a1 will=state:offline willretain at=0
    a< connack
    part 0 1
    a drops
    wait 10
    b> connect id=@a1 at=0
    b< connack
    b> publish - state online retain
    wait 10
    join 0 1
  )");
  for (NodeNumber node = 0; node < 3; ++node)
    EXPECT_EQ(t_.node().Retains(node, "state"), "online");
}

TEST_F(EdgeTest, NorDoesOneThatAnOwnerHasKeptForItsOwnClient) {
  Play(R"(
    a> connect id=@a0 will=state:offline willretain at=0
    a< connack
    part 0 1
    part 0 2
    wait 10
    b> connect id=@a0 at=4
    b< connack
    b> publish - state online retain
    wait 20000
    crash 0
    a< closed
    wait 5000
  )");
  EXPECT_EQ(t_.node().Retains(2, "state"), "online");
}

TEST_F(EdgeTest, AReleaseWhoseAnswerIsLostPublishesOneWill) {
  Play("a> connect id=@a1 will=wills:gone at=0\na< connack");
  t_.node().on_mail = [](ShardId, ShardId, Mail* mail) {
    return !std::holds_alternative<ClaimAnswer>(*mail);
  };
  Play(R"(
    a drops
    w< publish wills gone
    part 0 1
    join 0 1
    wait 1000
  )");
}

TEST_F(EdgeTest, AWillDoesNotWaitForItsOwnerForEver) {
  Play(R"(
    a> connect id=@a1 will=wills:gone at=0
    a< connack
    part 0 1
    a drops
    wait 15000
    w< publish wills gone
    join 0 1
  )");
}

TEST_F(EdgeTest, ARelayedClientIsAuthenticatedOnce) {
  Play(R"(
    a> connect id=@a1 user=later keep expiry=100 at=0
    answer allow
    a< connack
  )");
}

}  // namespace
}  // namespace skein::shard::clients

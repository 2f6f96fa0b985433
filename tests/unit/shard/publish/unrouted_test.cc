// A node that starts while partitions are offline, and so knows none of their routes. See
// three_nodes.h for the cast.
#include <gtest/gtest.h>

#include "broker/shard/publish/hint_target.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

// All nodes have stopped, and node 0 has started alone.
constexpr const char* kOnlyNode0IsBack = R"(
    one> connect id=@s1 keep expiry=1000 at=2
    one< connack
    one> subscribe 1 t q2
    one< suback 1 0x02
    one drops
    two> connect id=@s2 keep expiry=1000 at=4
    two< connack
    two> subscribe 1 t q2
    two< suback 1 0x02
    two drops
    crash 0
    crash 1
    crash 2
    revive 0
    p> connect id=@p0 at=0
    p< connack
  )";

class UnroutedTest : public ::testing::Test {
 protected:
  void Play(const std::string& script) { t_.Play(Script(script)); }
  int64_t Kept() {
    return t_.node().stats(0).outbox_messages.value() + t_.node().stats(1).outbox_messages.value();
  }

  Transcript t_{ThreeNodes()};
};

TEST_F(UnroutedTest, ItsOwnClientsAreServedAtOnce) {
  Play(kOnlyNode0IsBack);
  Play(R"(
    o> connect id=@o0 at=0
    o< connack
    w> connect id=@w0 will=wills:gone willqos=1 at=1
    w< connack
  )");
  t_.node().SetMembers(0, {0});
  Play(R"(
    o> subscribe 1 # q1
    o< suback 1 0x01
    p> publish 1 other m q1
    o< publish other m q1 #1
    p< puback 1
    w drops
    o< publish wills gone q1 #2
  )");
}

TEST_F(UnroutedTest, ANodeThatIsNoMemberVouchesForNoRoutesOfOthers) {
  t_.node().SetLease(1, false);
  Play("part 1 2");
  t_.node().SetMembers(2, {0, 2});
  Play(R"(
    two> connect id=@s2 keep expiry=1000 at=4
    two< connack
    two> subscribe 1 t q1
    two< suback 1 0x01
    two drops
    crash 0
    crash 2
    revive 0
    p> connect id=@p0 at=0
    p< connack
    p> publish 1 t m q1
    p< puback 1
  )");
  EXPECT_EQ(Kept(), 1) << "node 1 has missed the subscription";
}

TEST_F(UnroutedTest, AMessageIsKeptOnceAndReachesEachPartitionWhenItIsBack) {
  Play(kOnlyNode0IsBack);
  Play(R"(
    p> publish 1 t a q1
    p< puback 1
    p> publish 2 other b q1
    p< puback 2
  )");
  EXPECT_EQ(Kept(), 2);
  Play(R"(
    revive 1
    p> publish 3 t c q2
    p< pubrec 3
    one> connect id=@s1 keep expiry=1000 at=2
    one< connack present
    one< publish t a q1 #1
    one< publish t c q2 #2
    crash 0
    p< closed
    revive 0
    revive 2
    two> connect id=@s2 keep expiry=1000 at=4
    two< connack present
    two< publish t a q1 #1
    two< publish t c q2 #2
  )");
  EXPECT_EQ(Kept(), 0);
}

TEST_F(UnroutedTest, WhatComesWhileTheyAreSentGoesBehindThem) {
  Play(kOnlyNode0IsBack);
  Play("p> publish 1 t a q1\np< puback 1");
  t_.node().Boot(1);
  t_.node().Boot(2);
  Play(R"(
    hold disk
    p> publish 2 t b q1
    join 0 1
    join 0 2
    join 1 2
    p> publish 3 t c q1
    release disk
    p< puback 2
    p< puback 3
  )");
  t_.node().FinishBoot(1);
  t_.node().FinishBoot(2);
  Play(R"(
    one> connect id=@s1 keep expiry=1000 at=2
    one< connack present
    one< publish t a q1 #1
    one< publish t b q1 #2
    one< publish t c q1 #3
  )");
}

TEST_F(UnroutedTest, EachSharedGroupGetsItOnce) {
  Play(R"(
    here> connect id=@h0 keep expiry=1000 at=0
    here< connack
    here> subscribe 1 $share/known/g q1
    here< suback 1 0x01
    here drops
    x> connect id=@x1 keep expiry=1000 at=2
    x< connack
    x> subscribe 1 $share/known/g q1 $share/unknown/g q1
    x< suback 1 0x01 0x01
    x drops
    y> connect id=@y2 keep expiry=1000 at=4
    y< connack
    y> subscribe 1 $share/unknown/g q1
    y< suback 1 0x01
    y drops
  )");
  Play(kOnlyNode0IsBack);
  Play(R"(
    here> connect id=@h0 keep expiry=1000 at=0
    here< connack present
    p> publish 1 g m q1
    here< publish g m q1 #1
    p< puback 1
    here> puback 1
    revive 1
    x> connect id=@x1 keep expiry=1000 at=2
    x< connack present
    x< publish g m q1 #1
    x> puback 1
    revive 2
    y> connect id=@y2 keep expiry=1000 at=4
    y< connack present
  )");
  EXPECT_EQ(Kept(), 0);
}

// Node 0 cannot know that the group is stored, since its durable member is at node 1.
class UnroutedJobTest : public UnroutedTest {
 protected:
  UnroutedJobTest() {
    Play(R"(
      x> connect id=@x1 keep expiry=1000 at=2
      x< connack
      x> subscribe 1 $share/jobs/g q1
      x< suback 1 0x01
      x drops
    )");
    Play(kOnlyNode0IsBack);
    Play(R"(
      t> connect id=@t0 rm=1 at=0
      t< connack
      t> subscribe 1 $share/jobs/g q1
      t< suback 1 0x01
      p> publish 1 g running q1
      t< publish g running q1 #1
      p< puback 1
      p> publish 2 g waiting q1
      p< puback 2
    )");
  }
  void ExpectBothAtTheDurableMember() {
    Play(R"(
      revive 1
      revive 2
      wait 1000
      x> connect id=@x1 keep expiry=1000 at=2
      x< connack present
      x< publish g running q1 #1
      x< publish g waiting q1 #2
    )");
  }
};

TEST_F(UnroutedJobTest, ATransientWorkersJobsOutliveItsNode) {
  Play("crash 0\np< closed\nt< closed\nrevive 0\nwait 1000");
  ExpectBothAtTheDurableMember();
}

TEST_F(UnroutedJobTest, TheyOutliveItsConnection) {
  Play("t drops\nwait 5000");
  ExpectBothAtTheDurableMember();
}

TEST(HintTargetTest, IsReadFromItsClientId) {
  HintTarget target;
  target.unrouted.Add(3);
  target.unrouted.Add(255);
  target.served_groups = {7, UINT64_MAX};
  const HintTarget read = HintTarget::Parse(target.ClientId(), 256).value_or(HintTarget{0});
  EXPECT_TRUE(read.is_unrouted());
  EXPECT_EQ(read.unrouted, target.unrouted);
  EXPECT_EQ(read.served_groups, target.served_groups);
  EXPECT_FALSE(HintTarget::Parse(target.ClientId(), 255).has_value());
  EXPECT_FALSE(HintTarget::Parse(target.ClientId() + "x", 256).has_value());
}

}  // namespace
}  // namespace skein::shard::publish

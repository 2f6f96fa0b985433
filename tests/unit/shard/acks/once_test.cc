// A QoS 2 message between nodes: it may be sent more than once, and arrives once. See three_nodes.h
// for the cast.
#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

class OnceTest : public ::testing::Test {
 protected:
  void Play(const std::string& script) { t_.Play(Script(script)); }

  Transcript t_{ThreeNodes()};
};

TEST_F(OnceTest, TheFirstCopyOfAQos2MessageMayComeSecond) {
  std::optional<Mail> first;
  std::pair<ShardId, ShardId> way;
  t_.node().on_mail = [&](ShardId from, ShardId to, Mail* mail) {
    if (first.has_value() || !std::holds_alternative<ForwardedPublish>(*mail)) return true;
    EXPECT_FALSE(std::get<ForwardedPublish>(*mail).dedup.repeated);
    way = {from, to};
    first = std::move(*mail);
    return false;
  };
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack
    p> publish 1 t m q2
    part 0 1
    join 0 1
    s< publish t m q2 #1
    p< pubrec 1
  )");
  ASSERT_TRUE(first.has_value());
  t_.node().Bring(way.first, way.second, std::move(*first));
  Play(R"(
    p> pubrel 1
    p< pubcomp 1
  )");
}

// [MQTT-4.3.3-10]: each PUBLISH has its PUBREC, also while the first one's waits.
TEST_F(OnceTest, WhatComesAgainWhileItsAnswerWaitsIsAnsweredAsOften) {
  Play(R"(
    s> connect id=@s1 keep expiry=100 at=2
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    p> connect id=@p0 at=0
    p< connack
    hold disk
    p> publish 7 t m q2 + publish 7 t m q2 dup + publish 7 t m q2
    release disk
    s< publish t m q2 #1
    p< pubrec 7
    p< pubrec 7
    p< pubrec 7
    p> pubrel 7
    p< pubcomp 7
  )");
}

TEST_F(OnceTest, WhatComesAgainWhileItsAnswerWaitsIsRefusedAsOften) {
  Play(R"(
    s> connect id=@s1 keep expiry=100 at=2
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    s drops
    p> connect id=@p0 at=0
    p< connack
  )");
  t_.node().SetFull(true, 2);
  t_.node().SetFull(true, 3);
  Play(R"(
    hold mail
    p> publish 7 t m q2 + publish 7 t m q2 dup
    release mail
    p< pubrec 7 0x97
    p< pubrec 7 0x97
  )");
  t_.node().SetFull(false, 2);
  t_.node().SetFull(false, 3);
  Play(R"(
    p> publish 7 t m q2
    p< pubrec 7
    s> connect id=@s1 keep expiry=100 at=2
    s< connack present
    s< publish t m q2 #1
  )");
}

// One subscriber has the message, and the node of another one has refused it.
class RefusedOnceTest : public OnceTest {
 protected:
  RefusedOnceTest() {
    Play(R"(
      full> connect id=@s1 keep expiry=1000 at=2
      full< connack
      full> subscribe 1 t q2
      full< suback 1 0x02
      full drops
      o> connect id=@o2 keep expiry=1000 at=4
      o< connack
      o> subscribe 1 t q2
      o< suback 1 0x02
      p> connect id=@p0 keep expiry=1000 at=0
      p< connack
    )");
    SetFull(true);
    Play("p> publish 7 t m q2\no< publish t m q2 #1\np< pubrec 7 0x97");
    SetFull(false);
  }
  void SetFull(bool full) {
    t_.node().SetFull(full, 2);
    t_.node().SetFull(full, 3);
  }
};

// Seed 20560 of 8d1647b's simulator at --calm 6.
TEST_F(RefusedOnceTest, ItIsKnownWhenItsRefusalWasLostInACrash) {
  Play(R"(
    crash 0
    p< closed
    revive 0
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
    p> publish 7 t m q2 dup
    p< pubrec 7
    full> connect id=@s1 keep expiry=1000 at=2
    full< connack present
    full< publish t m q2 #1
  )");
}

// The client has heard the refusal, used the packet id again, and that PUBLISH was lost.
TEST_F(RefusedOnceTest, AnotherMessageWithItsPacketIdIsNotTakenForIt) {
  Play(R"(
    p drops
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
    p> publish 7 t other q2 dup
    o< publish t other q2 #2
    p< pubrec 7
  )");
}

TEST(OnceAndFullTest, WhatAFullNodeHasRefusedIsNoDuplicateWhenItComesAgain) {
  NodeOptions options = ThreeNodes();
  options.limits.max_total_queued_bytes = 4'500;
  Transcript t(options);
  for (ShardId shard = 0; shard < t.node().shards(); shard += options.shards)
    t.node().core(shard).state().quota.budgets.all().Add(
        QueueBudgets::kLeastOverdraft);  // it is used up
  t.Play(Script(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    s drops
    p> connect id=@p0 keep v311 at=0
    p< connack
    p> publish 1 t bytes:5000 q2
    p< closed
    p> connect id=@p0 keep v311 at=0
    p< connack present
    p> publish 1 t bytes:5000 q2 dup
    p< closed
  )"));
}

// That it was taken is recorded before all who want it have answered, and so is no sign that they
// have it: not those of the same shard, nor of the next one.
TEST_F(OnceTest, WhoWasRefusedAQos2MessageGetsItWhenItComesAgainAfterARestart) {
  const auto at_shard = [](ShardId shard, std::string id) {
    while (clients::PartitionOf(id, 256) % 3 != 0 || clients::PartitionOf(id, 256) % 2 != shard)
      id += "x";
    return id + " keep expiry=1000 at=0\n";
  };
  const std::string same = at_shard(0, "same");
  const std::string next = at_shard(1, "next");
  const std::string publisher = at_shard(0, "publisher");
  Play("same> connect id=" + same + R"(
    same< connack
    same> subscribe 1 t q2
    same< suback 1 0x02
    same drops
    next> connect id=)" +
       next + R"(
    next< connack
    next> subscribe 1 t q2
    next< suback 1 0x02
    next drops
    far> connect id=@far1 keep expiry=1000 at=2
    far< connack
    far> subscribe 1 t q2
    far< suback 1 0x02
    p> connect id=)" +
       publisher + R"(
    p< connack
  )");
  t_.node().SetFull(true, 0);
  t_.node().SetFull(true, 1);
  t_.node().on_mail = [](ShardId, ShardId to, Mail* mail) {  // the far one does not answer
    return to < 2 || !std::holds_alternative<ForwardedPublish>(*mail);
  };
  Play(R"(
    p> publish 1 t m q2
    crash 0
    p< closed
  )");
  t_.node().on_mail = nullptr;
  t_.node().SetFull(false, 0);
  t_.node().SetFull(false, 1);
  Play(R"(
    revive 0
    p> connect id=)" +
       publisher + R"(
    p< connack present
    p> publish 1 t m q2 dup
    far< publish t m q2 #1
    p< pubrec 1
    same> connect id=)" +
       same + R"(
    same< connack present
    same< publish t m q2 #1
    next> connect id=)" +
       next + R"(
    next< connack present
    next< publish t m q2 #1
  )");
}

// And who was given it is not given it again.
TEST_F(OnceTest, WhoHasAQos2MessageIsNotGivenItAgainAfterARestart) {
  Play(R"(
    s> connect id=@s0 keep expiry=1000 at=0
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    o> connect id=@other0 keep expiry=1000 at=0
    o< connack
    o> subscribe 1 t q2
    o< suback 1 0x02
    far> connect id=@far1 keep expiry=1000 at=2
    far< connack
    far> subscribe 1 t q2
    far< suback 1 0x02
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack
  )");
  t_.node().on_mail = [](ShardId, ShardId to, Mail* mail) {
    return to < 2 || !std::holds_alternative<ForwardedPublish>(*mail);
  };
  Play(R"(
    p> publish 1 t m q2
    s< publish t m q2 #1
    o< publish t m q2 #1
    crash 0
    s< closed
    o< closed
    p< closed
  )");
  t_.node().on_mail = nullptr;
  Play(R"(
    revive 0
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
    p> publish 1 t m q2 dup
    far< publish t m q2 #1
    p< pubrec 1
    s> connect id=@s0 keep expiry=1000 at=0
    s< connack present
    s< publish t m q2 #1 dup
    o> connect id=@other0 keep expiry=1000 at=0
    o< connack present
    o< publish t m q2 #1 dup
  )");
}

// Nor is another member of a shared group, whichever of them had it.
TEST_F(OnceTest, WhatAMemberOfAGroupHasNobodyElseIsGivenAfterARestart) {
  Play(R"(
    a> connect id=@a1 keep expiry=1000 at=2
    a< connack
    a> subscribe 1 $share/g/t q2
    a< suback 1 0x02
    b> connect id=@b2 keep expiry=1000 at=4
    b< connack
    b> subscribe 1 $share/g/t q2
    b< suback 1 0x02
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack
  )");
  t_.node().on_mail = [](ShardId, ShardId to, Mail* mail) {  // no answer arrives
    return to >= 2 || !std::holds_alternative<PublishDone>(*mail);
  };
  for (int id = 1; id <= 4; ++id) {
    std::map<std::string, int> got =
        t_.PlayAndCount("p> publish " + std::to_string(id) + " t m" + std::to_string(id) + " q2");
    EXPECT_EQ(got["a"] + got["b"], 1);
  }
  t_.PlayAndCount("crash 0");
  t_.node().on_mail = nullptr;
  Play(R"(
    revive 0
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
  )");
  for (int id = 1; id <= 4; ++id) {
    std::map<std::string, int> got = t_.PlayAndCount("p> publish " + std::to_string(id) + " t m" +
                                                     std::to_string(id) + " q2 dup");
    EXPECT_EQ(got["a"] + got["b"], 0);
    EXPECT_EQ(got["p"], 1);
  }
}

}  // namespace
}  // namespace skein::shard::publish

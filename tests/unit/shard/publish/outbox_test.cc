// What is published to durable sessions of a node that is away. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

class OutboxTest : public ::testing::Test {
 protected:
  void Play(const std::string& script) { t_.Play(Script(script)); }

  Transcript t_{ThreeNodes()};
};

TEST_F(OutboxTest, AMessageForADurableSessionOfADeadNodeIsKeptForIt) {
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t/+ q1
    s< suback 1 0x01
    o> connect id=@o0 at=0
    o< connack
    o> subscribe 1 t/+ q1
    o< suback 1 0x01
    p> connect id=@p2 at=4
    p< connack
    crash 1
    s< closed
    p> publish 1 t/x m q1
    o< publish t/x m q1 #1
    wait 15000
    p< puback 1
    p> publish 2 other m q1
    p< puback 2 0x10
    p> publish - t/y m
    o< publish t/y m
    revive 1
    p> publish 3 t/x again q1
    o< publish t/x again q1 #2
    p< puback 3
    s> connect id=@s1 keep expiry=1000 at=0
    s< connack present
    s< publish t/x m q1 #20001
    s< publish t/x again q1 #20002
    s> unsubscribe 2 t/+
    s< unsuback 2 0x00
    s> puback 20001
    s> puback 20002
    crash 1
    s< closed
    p> publish 4 t/x m q1
    o< publish t/x m q1 #3
    p< puback 4
  )");
}

TEST_F(OutboxTest, WhatIsKeptForADeadNodeOutlivesWhoKeepsIt) {
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t q2
    s< suback 1 0x02
    s drops
    p> connect id=@p0 at=0
    p< connack
    crash 1
    p> publish 1 t one q1
    wait 15000
    p< puback 1
    p> publish 2 t two q2
    p< pubrec 2
    crash 0
    p< closed
    revive 0
    revive 1
    p> connect id=@p0 at=0
    p< connack
    p> publish 1 t three q1
    p< puback 1
    s> connect id=@s1 keep expiry=1000 at=4
    s< connack present
    s< publish t one q1 #1
    s< publish t two q2 #2
    s< publish t three q1 #3
  )");
}

TEST_F(OutboxTest, WhatComesWhileTheOutboxIsEmptiedGoesBehindIt) {
  Play(R"(
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    p> connect id=@p0 at=0
    p< connack
    part 0 1
    s drops
    p> publish 1 t one q1
    wait 15000
    p< puback 1
    hold disk
    join 0 1
    p> publish 2 t two q1
    release disk
    p< puback 2
    s> connect id=@s1 keep expiry=1000 at=2
    s< connack present
    s< publish t one q1 #1
    s< publish t two q1 #2
  )");
}

// Partition p is on the nodes p % 5 and the next. The queues of node 1 come to node 2, and go back.
// Seed 20095 of 8d1647b's simulator at --calm 6.
TEST(OutboxOrderTest, WhatOneNodeHasKeptStaysTogetherBesideTheQueuesOfAFailedOne) {
  std::string id = "s";
  while (clients::PartitionOf(id, 256) % 5 != 3)
    id += 's';
  const std::string connect = "s> connect id=" + id + " keep expiry=1000 at=3\n";
  Transcript({.nodes = 5, .copies = 2}).Play(connect + R"(
    s< connack
    s> subscribe 1 t q1
    s< suback 1 0x01
    s drops
    p> connect id=p at=2
    p< connack
    hold table
    crash 3
    crash 4
    release table
    p> publish 1 t one q1
    wait 15000
    wait 100
    p< puback 1
    crash 1
    revive 1
    wait 100
    wait 100
    wait 100
    q> connect id=q at=1
    q< connack
    q> publish 1 t other q1
    wait 15000
    q< puback 1
    q drops
    crash 1
    p> publish 2 t two q1
    p< puback 2
    p drops
    revive 1
    wait 100
    wait 100
    wait 100
    crash 2
    revive 3
    revive 4
    revive 2
  )" + connect + R"(
    s< connack present
    s< publish t other q1 #1
    s< publish t one q1 #2
    s< publish t two q1 #3
  )");
}

// Node 0 has the even partitions, all on its first shard. The publisher is on its second shard,
// which has no partition to keep an outbox in, like all shards of a node that has just started.
class WithoutAnOutboxTest : public ::testing::Test {
 protected:
  static NodeOptions Options(NodeNumber copies) {
    NodeOptions options{.shards = 2, .nodes = 2, .copies = copies};
    options.queue_rules = {{.queue_qos0 = true}};
    options.limits.max_held_bytes = 20'000;
    return options;
  }
  static std::string OddId(std::string id) {
    while (clients::PartitionOf(id, 256) % 2 == 0)
      id += id.front();
    return id;
  }
  void Begin(NodeNumber copies) {
    t_.emplace(Options(copies));
    t_->Play(connect_ + R"(
      s< connack
      s> subscribe 1 t q1
      s< suback 1 0x01
      s drops
      p> connect at=1 id=)" +
             OddId("p") + "\np< connack");
  }
  void Play(const std::string& script) { t_->Play(script); }

  const std::string subscriber_ = OddId("s");
  const std::string connect_ = "s> connect keep expiry=1000 at=0 id=" + subscriber_ + "\n";

 private:
  std::optional<Transcript> t_;
};

TEST_F(WithoutAnOutboxTest, PublishesWaitInMemoryWhileAPartitionMoves) {
  Begin(2);
  Play("hold table\ngive " + subscriber_ + R"( 0
    p> publish 1 t one q1
    p> publish - t two
    release table
    p< puback 1
  )");
  Play(connect_ + "s< connack present\ns< publish t one q1 #1\ns< publish t two");
}

TEST_F(WithoutAnOutboxTest, APublishWaitsInMemoryForAFailover) {
  Begin(2);
  Play(R"(
    hold table
    crash 1
    p> publish 1 t one q1
    release table
    p< puback 1
  )");
  Play(connect_ + "s< connack present\ns< publish t one q1 #1");
}

TEST_F(WithoutAnOutboxTest, APublishBeyondMaxHeldBytesIsRefused) {
  Begin(2);
  Play("hold table\ngive " + subscriber_ + R"( 0
    p> publish 1 t bytes:6000 q1
    p> publish 2 t bytes:6001 q1
    release table
    p< puback 1
    p< puback 2 0x97
  )");
}

TEST_F(WithoutAnOutboxTest, APublishForAnOfflinePartitionIsRefused) {
  Begin(1);
  Play("crash 1\np> publish 1 t one q1\np< puback 1 0x97");
}

}  // namespace
}  // namespace skein::shard::publish

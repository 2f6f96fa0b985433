// The parts of one retained publish reach a node's shards apart. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::retained {
namespace {

class UnfinishedPublishesTest : public ::testing::Test {
 protected:
  UnfinishedPublishesTest() {
    Play(R"(
      p> connect id=@p0 at=0
      p< connack
      p> publish 1 c/1 old q1 retain
      p< puback 1 0x10
    )");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  std::string IdOnShard(uint32_t shard) {
    std::string id = "s";
    while (node().PartitionOf(id) % 3 != shard / 2 || node().PartitionOf(id) % 2 != shard % 2)
      id += "s";
    return id;
  }

 private:
  Transcript transcript_{{.shards = 2, .nodes = 3, .fixed = true}};
};

// One shard of node 2 retains the value. The subscriber is on the other, whose part is lost.
TEST_F(UnfinishedPublishesTest, SubscribersGetAValueWhosePublishHasReachedOnlyTheirNode) {
  Play("s4> connect keepalive=0 keep expiry=100 at=4 id=" + IdOnShard(4) + "\ns4< connack");
  Play("s5> connect keepalive=0 keep expiry=100 at=5 id=" + IdOnShard(5) + "\ns5< connack");
  Play(R"(
    s4> subscribe 1 c/2 q1
    s4< suback 1 0x01
    s5> subscribe 1 c/2 q1
    s5< suback 1 0x01
    wait 5000
  )");
  HeldMail lost(&node());
  lost.HoldFor<ForwardedPublish>(5);
  Play("p> publish 2 c/2 new q1 retain\ns4< publish c/2 new q1 #1\ncrash 0\np< closed");
  lost.Lose();
  Play("wait 250\nwait 1000\ns5< publish c/2 new q1 #1 retain\nwait 5000");
  Play("revive 0\ncrash 0\nwait 250\nwait 1000\nwait 5000");
}

TEST_F(UnfinishedPublishesTest, ATransientSubscriberGetsAValueWhosePublishHasReachedOnlyItsNode) {
  Play("a> connect keepalive=0 at=4 id=" + IdOnShard(4) + "\na< connack");
  Play("b> connect keepalive=0 at=5 id=" + IdOnShard(5) + "\nb< connack");
  Play(R"(
    a> subscribe 1 c/1
    a< suback 1 0x00
    a< publish c/1 old retain
    b> subscribe 1 c/1
    b< suback 1 0x00
    b< publish c/1 old retain
    wait 5000
  )");
  HeldMail lost(&node());
  lost.HoldFor<ForwardedPublish>(5);
  Play("p> publish - c/1 - retain\na< publish c/1 -\ncrash 0\np< closed");
  lost.Lose();
  Play("wait 250\nwait 1000\nb< publish c/1 - retain\nwait 5000");
}

TEST_F(UnfinishedPublishesTest, AConnectedDurableSubscriberGetsSuchAValueWithQos0) {
  Play("d> connect keepalive=0 keep expiry=100 at=5 id=" + IdOnShard(5) + "\nd< connack");
  Play("d> subscribe 1 c/2\nd< suback 1 0x00\nwait 5000");
  const mqtt::MessagePtr value = mqtt::Message::Make(
      {.topic = "c/2", .payload = "new", .retain = true, .received_at = node().now()});
  node().Bring(0, 4, ForwardedPublish{.message = value, .retained_at = value->received_at()});
  Play("wait 0\ncrash 0\np< closed\nwait 250\nwait 1000\nd< publish c/2 new retain\nwait 5000");
}

TEST_F(UnfinishedPublishesTest, ThePublishersCrashRepeatsNoValueThatCameByAReplay) {
  Play(R"(
    wait 2000
    a> connect id=a keepalive=0 at=4
    a< connack
    a> subscribe 1 c/1
    a< suback 1 0x00
    a< publish c/1 old retain
    crash 0
    p< closed
    wait 250
    wait 1000
    wait 5000
  )");
}

// The part of the publish that has the node retain it is over a second behind the subscriber's.
TEST_F(UnfinishedPublishesTest, ACorrectionThatFollowsANewerMessageIsCorrected) {
  Play("a> connect keepalive=0 at=5 id=" + IdOnShard(5) + "\na< connack");
  Play(R"(
    a> subscribe 1 c/2
    a< suback 1 0x00
    wait 5000
    p> publish - c/2 first retain
    a< publish c/2 first
    wait 500
  )");
  const mqtt::MessagePtr second = mqtt::Message::Make(
      {.topic = "c/2", .payload = "second", .retain = true, .received_at = node().now()});
  node().Bring(0, 5, ForwardedPublish{.message = second, .scope = {.transient = true}});
  Play("wait 0\na< publish c/2 second\nwait 1000\na< publish c/2 first retain");
  node().Bring(0, 4, ForwardedPublish{.message = second, .retained_at = second->received_at()});
  Play("wait 0\nwait 1000\na< publish c/2 second retain\nwait 5000");
}

}  // namespace
}  // namespace skein::shard::retained

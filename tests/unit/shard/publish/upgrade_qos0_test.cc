// With upgrade_qos0, QoS 0 messages reach a subscription of QoS 1 or 2 with QoS 1.
#include <gtest/gtest.h>

#include <climits>
#include <utility>
#include <vector>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

QueueRules UpgradingRules() {
  return {{.upgrade_qos0 = true}};
}

NodeOptions WithUpgradingQueue(NodeOptions options) {
  options.queues = {{.name = "g", .from = "jobs/#"}};
  return options;
}

TEST(UpgradeQos0Test, ABackEndThatCrashesLosesNothingOfItsBacklog) {
  Crew crew({.queue_rules = {{.queue_qos0 = true}}});
  crew.Join("backend", "jobs/#");
  crew.Leave("backend");
  crew.Publish(5'000, Qos::kAtMostOnce);
  crew.node().SetQueueRules(UpgradingRules());  // it also applies to what is stored already
  crew["backend"].appetite = 100;
  crew.Connect("backend");
  crew.Finish(100);
  EXPECT_EQ(crew["backend"].packet_ids.size(), 100 + crew["backend"].window);
  crew.node().Crash();
  crew["backend"].appetite = INT_MAX;
  crew.Connect("backend");
  crew.Finish(5'000);
  EXPECT_EQ(crew.done(), Numbers(1, 5'000));
}

TEST(UpgradeQos0Test, OnlyDurableSubscriptionsOfQos1Or2AreUpgraded) {
  Transcript t({.queue_rules = UpgradingRules()});
  t.Play(R"(
    a> connect keep expiry=100 rm=1
    a< connack
    a> subscribe 1 two q2 zero
    a< suback 1 0x02 0x00
    p> connect
    p< connack
    p> subscribe 1 own q1
    p< suback 1 0x01
    p> publish - own transient
    p< publish own transient
    p> publish - zero live
    a< publish zero live
    p> publish - two live
    a< publish two live q1 #1
    p> publish - two waits
    a drops
    p> publish - zero stored
    a> connect keep expiry=100 rm=1
    a< connack present
    a< publish two live q1 #1 dup
    a> puback 1
    a< publish two waits q1 #2
    a> puback 2
    a< publish zero stored
  )");
  t.node().SetFull(true);
  t.Play(R"(
    p> publish - two unrecorded
    a< publish two unrecorded
  )");
}

TEST(UpgradeQos0Test, ABacklogStaysUpgradedAfterItsSubscriptionHasEnded) {
  Transcript t({.queue_rules = UpgradingRules()});
  t.Play(R"(
    a> connect keep expiry=100 rm=1
    a< connack
    a> subscribe 1 t q1
    a< suback 1 0x01
    a> publish - t one + publish - t two + publish - t three
    a< publish t one q1 #1
    a> unsubscribe 2 t
    a< unsuback 2 0x00
    a> puback 1
    a< publish t two q1 #2
  )");
}

TEST(UpgradeQos0Test, ATransientMemberWithTheRuleLosesNothingOfTheGroupsBacklog) {
  Crew crew({.shards = 2, .queue_rules = UpgradingRules()});
  crew.AllAway({"durable"});
  crew.Publish(200, Qos::kAtMostOnce);
  crew["transient"].durable = false;
  crew["transient"].appetite = 5;
  crew.Join("transient");
  crew.Finish(5);
  ASSERT_EQ(crew["transient"].packet_ids.size(), 5 + crew["transient"].window);
  crew.Publish(50, Qos::kAtMostOnce);
  crew.Leave("transient");
  crew.Connect("durable");
  crew.Finish(250);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 250));
}

TEST(UpgradeQos0Test, AWorkerThatStopsLosesNoJobOfADeclaredQueue) {
  for (const bool durable : {true, false}) {
    for (const bool crash : {false, true}) {
      for (const int backlog : {0, 200}) {
        SCOPED_TRACE(::testing::Message() << durable << crash << backlog);
        Crew crew(WithUpgradingQueue({.shards = 2, .nodes = 3, .copies = 2}));
        crew.Publish(backlog, Qos::kAtMostOnce);
        crew["first"].durable = crew["second"].durable = durable;
        crew["first"].appetite = 5;
        crew.Join("first");
        crew.Publish(300 - backlog, Qos::kAtMostOnce);
        crew.Finish(5);
        EXPECT_EQ(crew["first"].packet_ids.size(), 5 + crew["first"].window);
        crash ? crew.node().Crash() : crew.Leave("first");
        crew.Join("second");
        crew.Finish(300);
        EXPECT_EQ(crew.Sorted(), Numbers(1, 300));
      }
    }
  }
}

TEST(UpgradeQos0Test, AnOrderedQueueKeepsTheOrderOfEachTopic) {
  Crew crew(WithUpgradingQueue({.shards = 2, .nodes = 3, .shares = {ShareStrategy::kHashTopic}}));
  crew.Publish(100, Qos::kAtMostOnce);
  crew["slow"].job_ms = 20;
  crew.Join("slow");
  crew.Publish(100, Qos::kAtMostOnce);
  crew.Finish(200);
  crew.Join("fast");
  crew.Publish(200, Qos::kAtMostOnce);
  crew.Finish(400);
  std::vector<int> last(Crew::kKeys);
  for (const int job : crew.done())
    ASSERT_LT(std::exchange(last[static_cast<size_t>(job % Crew::kKeys)], job), job);
}

TEST(UpgradeQos0Test, AQueueThatRefusesDropsThemAtItsBound) {
  NodeOptions options = WithUpgradingQueue({});
  options.queues[0].max_messages = 10;
  options.queues[0].when_full = WhenFull::kRefuse;
  Crew crew(options);
  crew.Publish(30, Qos::kAtMostOnce);
  EXPECT_EQ(crew.node().Dropped(DropReason::kQueueFull), 20);
  crew.Join("worker");
  crew.Finish(10);
  EXPECT_EQ(crew.done(), Numbers(1, 10));
}

}  // namespace
}  // namespace skein::shard::publish

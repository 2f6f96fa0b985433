// By default a full queue refuses its own topics, and drops nothing.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "broker/session/queue_policy.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

constexpr uint64_t kFilledQuota = 1'000'000;  // about 900 messages

class DefaultRefusalTest : public testing::TestWithParam<int> {
 protected:
  static NodeOptions Options() {
    NodeOptions options;
    options.shards = static_cast<ShardId>(GetParam());
    options.limits.max_total_queued_bytes = options.limits.max_total_connector_bytes = kFilledQuota;
    return options;
  }
  static ShardId Last() { return static_cast<ShardId>(GetParam() - 1); }
  static void Wait(QueueScene* scene, int seconds) {
    for (int i = 0; i < seconds; ++i)
      scene->node().Advance(1'000);
  }
};
INSTANTIATE_TEST_SUITE_P(Shards, DefaultRefusalTest, testing::Values(1, 2));

TEST_P(DefaultRefusalTest, QueuesFillOneAfterTheOtherAndShortOnesGoOn) {
  for (const std::string kind : {"", "$connector/"}) {
    QueueScene scene(Options());
    std::map<std::string, std::vector<int>> acknowledged;
    for (const char* name : {"first", "second", "third", "short"})
      scene.Away({kind + name, name, name[0] == 's' ? Last() : ShardId{0}});
    acknowledged["first"] = scene.Publish({"first", 500});
    acknowledged["second"] = scene.Publish({"second", 1'000});
    acknowledged["third"] = scene.Publish({"third", 1'000});
    EXPECT_THAT(scene.Publish({"first", 3}), testing::IsEmpty());
    acknowledged["short"] = scene.Publish({"short", 5});
    EXPECT_EQ(acknowledged["short"].size(), 5U);
    size_t all = 0;
    for (const auto& [name, numbers] : acknowledged)
      all += scene.session(kind + name).held_bytes();
    EXPECT_THAT(all, testing::AllOf(testing::Gt(kFilledQuota * 15 / 16),
                                    testing::Lt(kFilledQuota * 101 / 100)));
    for (const auto& [name, numbers] : acknowledged)
      EXPECT_EQ(scene.Drain(kind + name), numbers) << kind << name;
  }
}

TEST_P(DefaultRefusalTest, AFleetOfEqualQueuesLeavesRoomForAShortOne) {
  QueueScene scene(Options());
  for (int device = 0; device < 20; ++device)
    scene.Away(
        {"device" + std::to_string(device), "all", static_cast<ShardId>(device % GetParam())});
  scene.Away({"short", "short"});
  const std::vector<int> acknowledged = scene.Publish({"all", 100});
  EXPECT_LT(scene.Used(), kFilledQuota);
  EXPECT_EQ(scene.Publish({"short", 5}).size(), 5U);
  EXPECT_EQ(scene.Drain("device7"), acknowledged);
}

TEST_P(DefaultRefusalTest, AQueueThatDropsLosesNothingForALargerOneThatRefuses) {
  NodeOptions options = Options();
  options.queue_rules = {{.user_name = "viewer", .when_full = WhenFull::kDrop}};
  QueueScene scene(options);
  scene.Away({"first", "first"});
  scene.Away({"second", "second", Last()});
  scene.Away({"viewer", "viewer", Last(), "viewer"});
  const std::vector<int> shown = scene.Publish({"viewer", 100});
  scene.Publish({"first", 550});
  EXPECT_LT(scene.Publish({"second", 500}).size(), 500U);
  scene.Away({"third", "third"});
  scene.Publish({"third", 2, 0, {}, 100'000});  // beyond the quota
  Wait(&scene, 6);
  EXPECT_EQ(scene.Drain("viewer"), shown);
}

TEST_P(DefaultRefusalTest, AUsersQueueThatRefusesDoesNotShieldItsManySmallOnesThatDrop) {
  NodeOptions options = Options();
  options.queue_rules = {{.client_id = "viewer*", .when_full = WhenFull::kDrop}};
  QueueScene scene(options);
  scene.Away({"viewer-quiet", "quiet", Last(), "quiet"});
  scene.Away({"kept", "kept", 0, "busy"});
  std::vector<int> quiet = scene.Publish({"quiet", 40});
  const std::vector<int> kept = scene.Publish({"kept", 30});
  for (int i = 0; i < 70; ++i) {
    const std::string name = "viewer" + std::to_string(i) + "-";
    scene.Away({name, name, static_cast<ShardId>(i % GetParam()), "busy"});
    scene.Publish({name, 20});
  }
  Wait(&scene, 6);
  for (const int number : scene.Publish({"quiet", 3}))
    quiet.push_back(number);
  EXPECT_EQ(quiet.size(), 43U);
  EXPECT_EQ(scene.Drain("viewer-quiet"), quiet);
  EXPECT_EQ(scene.Drain("kept"), kept);
}

// The heavy user holds 520 messages and the light user 365, but the light user's queue is the
// largest.
TEST_P(DefaultRefusalTest, AllThatAUserHoldsCountsWhenAQueueHasToGiveWay) {
  for (const std::string other : {"$delayed/9999/later", "kept"}) {
    for (const WhenFull when_full : {WhenFull::kRefuse, WhenFull::kDrop}) {
      SCOPED_TRACE(other + (when_full == WhenFull::kDrop ? ", dropping" : ", refusing"));
      NodeOptions options = Options();
      options.queue_rules = {{.client_id = "viewer*", .when_full = when_full}};
      QueueScene scene(options);
      scene.Listen({"sender", "nothing", 0, "heavy", false});
      scene.Away({"kept", "kept", 0, "heavy"});
      scene.Away({"viewer-heavy", "heavy", 0, "heavy"});
      scene.Away({"viewer-light", "light", Last(), "light"});
      for (int i = 0; i < 190; ++i)
        scene.Publish(
            {.topic = other + (other == "kept" ? "" : std::to_string(i)), .by = "sender"});
      std::vector<int> light = scene.Publish({"light", 365});
      scene.Publish({"heavy", 330});
      Wait(&scene, 6);
      for (const int number : scene.Publish({"light", 3}))
        light.push_back(number);
      EXPECT_EQ(light.size(), 368U);
      EXPECT_EQ(scene.Drain("viewer-light"), light);
    }
  }
}

TEST_P(DefaultRefusalTest, OtherFullQueuesFlowSoonAfterOneIsRemoved) {
  QueueScene scene(Options());
  scene.Away({"retired", "retired", Last()});
  scene.Away({"large", "large"});
  scene.Publish({"retired", 60});
  EXPECT_LT(scene.Publish({"large", 1'000}).size(), 900U);
  scene.Listen({"retired", "elsewhere", Last(), "", false});  // a clean start
  Wait(&scene, 7);
  EXPECT_EQ(scene.Publish({"large", 20}).size(), 20U);
}

TEST_P(DefaultRefusalTest, AConnectedClientsPublishersAreThrottledFirst) {
  QueueScene scene(Options());
  scene.Listen({"slow", "t", Last()});
  const TimeMs began = scene.node().now();
  const std::vector<int> acknowledged = scene.Publish({"t", 1'000});
  EXPECT_LT(scene.Used(), kFilledQuota);
  EXPECT_GE(scene.node().now(), began + (5 * clients::RateLimiter::kThrottleMs));
  EXPECT_EQ(scene.Drain("slow"), acknowledged);
}

TEST_P(DefaultRefusalTest, AConnectorRefusesAtItsOwnBoundUnlessItDrops) {
  for (const WhenFull when_full : {WhenFull::kDefault, WhenFull::kDrop}) {
    NodeOptions options = Options();
    options.limits.max_connector_queued_bytes = 100'000;
    options.queue_rules = {{.when_full = when_full, .of_connector = true}};
    QueueScene scene(options);
    scene.Away({"$connector/hook", "t", Last()});
    const std::vector<int> acknowledged = scene.Publish({"t", 200});
    const std::vector<int> kept = scene.Drain("$connector/hook");
    EXPECT_NEAR(static_cast<double>(kept.size()), 92, 5);
    EXPECT_EQ(acknowledged, when_full == WhenFull::kDrop ? Numbers(1, 200) : kept);
  }
}

TEST_P(DefaultRefusalTest, AUsersShareRefusesOnlyThatUser) {
  NodeOptions options = Options();
  options.limits.max_user_queued_percent = 20;
  QueueScene scene(options);
  scene.Away({"a", "a", 0, "heavy"});
  scene.Away({"b", "b", Last(), "heavy"});
  scene.Away({"other", "other", 0, "light"});
  const std::vector<int> of_a = scene.Publish({"a", 150});
  const std::vector<int> of_b = scene.Publish({"b", 150});
  EXPECT_NEAR(static_cast<double>(of_a.size() + of_b.size()), 185, 10);
  EXPECT_EQ(scene.Publish({"other", 100}).size(), 100U);
  EXPECT_EQ(scene.Drain("a"), of_a);
  Wait(&scene, 3);
  EXPECT_EQ(scene.Publish({"b", 10}).size(), 10U);
  EXPECT_EQ(scene.Drain("b").size(), of_b.size() + 10);
}

TEST_P(DefaultRefusalTest, ClientsThatNeverAcknowledgeStopOnlyTheirUser) {
  QueueScene scene(Options());
  scene.Listen({"mute", "mute", Last(), "heavy", true, 250});
  scene.Away({"other", "other", 0, "light"});
  const std::vector<int> acknowledged = scene.Publish({"mute", 100, 0, {}, 1 << 20});
  EXPECT_LT(acknowledged.size(), 40U);
  EXPECT_EQ(scene.Publish({"other", 5}).size(), 5U);
  EXPECT_EQ(scene.Drain("mute"), acknowledged);
}

TEST_P(DefaultRefusalTest, AFullQueueDoesNotRefuseItsOwnClient) {
  QueueScene scene(Options());
  scene.Away({"backend", "fleet/#", Last()});
  scene.Away({"device", "fleet/command"});
  scene.Away({"tiny", "fleet/tiny", 0, "tiny"});
  scene.node().SetQueueRules(
      {{.user_name = "tiny", .max_queued_messages = 1, .when_full = WhenFull::kRefuse}});
  scene.Publish({"fleet/tiny", 1});
  scene.Publish({"fleet/reading", 1'000});
  EXPECT_THAT(scene.Publish({"fleet/command", 2}), testing::IsEmpty());
  const std::vector<int> own =
      scene.Publish({.topic = "fleet/command", .count = 2, .by = "backend"});
  EXPECT_EQ(own.size(), 2U);
  EXPECT_THAT(scene.Publish({.topic = "fleet/tiny", .by = "backend"}), testing::IsEmpty());
  EXPECT_EQ(scene.Drain("device"), own);
}

TEST(QueuePolicyTest, OnlyAnOperatorsChoiceDrops) {
  struct Case {
    const char* client_id;
    QueueRule rule;
    Limits limits;
    bool at_bounds;
    bool at_quota;
  };
  const Limits bounded{.max_queued_messages = 10};
  const Case cases[] = {
      {"device", {}, {}, true, true},
      {"device", {}, {.max_total_queued_bytes = 1 << 20}, true, true},
      {"device", {.queue_qos0 = true}, {}, true, true},
      {"device", {}, bounded, false, false},
      {"device", {.max_queued_messages = Limits::kAnyMessages}, bounded, true, true},
      {"device", {.max_queued_bytes = 1'000}, {}, false, false},
      {"device", {.queue_drop = QueueDrop::kNewest}, {}, false, false},
      {"device", {}, {.queue_drop = QueueDrop::kOldest}, false, false},
      {"device",
       {.when_full = WhenFull::kDrop},
       {.when_node_full = WhenFull::kRefuse},
       false,
       false},
      {"device", {}, {.when_node_full = WhenFull::kDrop}, false, false},
      {"device", {.when_full = WhenFull::kRefuse}, {.when_node_full = WhenFull::kDrop}, true, true},
      {"device", {.max_queued_messages = 5}, {.when_node_full = WhenFull::kRefuse}, false, true},
      {"$queue/jobs", {.max_queued_messages = 5}, bounded, true, true},
      {"$queue/jobs", {.queue_drop = QueueDrop::kOldest}, {}, false, false},
      {"$queue/jobs/dead", {}, {}, false, false},
      {"$queue/jobs/dead", {.when_full = WhenFull::kRefuse}, {}, true, true},
      {"$connector/hook", {}, bounded, true, true},
      {"$connector/hook", {}, {.when_node_full = WhenFull::kDrop}, false, false},
      {"$connector/hook/dead", {}, {.when_node_full = WhenFull::kRefuse}, false, false},
  };
  for (const Case& each : cases) {
    SCOPED_TRACE(&each - cases);
    EXPECT_EQ(session::AlwaysRefuses(each.client_id, &each.rule, each.limits), each.at_bounds);
    EXPECT_EQ(session::RefusesAtQuota(each.client_id, &each.rule, each.limits), each.at_quota);
  }
}

}  // namespace
}  // namespace skein::shard::queues

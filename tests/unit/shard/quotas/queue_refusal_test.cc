// A publish that a full queue refuses reaches nobody, wherever that queue is.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <tuple>

#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

constexpr uint64_t kRefusingQuota = 100'000;  // about 95 messages

QueueRule Refusing(const std::string& user, uint32_t messages = 0) {
  return {user, "", messages, 0, QueueDrop::kDefault, WhenFull::kRefuse};
}

// Nodes, shards of each, and the filter of the queue that is full. That one is on the last shard.
class RefusalTest : public testing::TestWithParam<std::tuple<int, int, const char*>> {
 protected:
  static NodeOptions Options() {
    NodeOptions options;
    options.nodes = static_cast<NodeNumber>(std::get<0>(GetParam()));
    options.shards = static_cast<ShardId>(std::get<1>(GetParam()));
    options.copies = options.nodes == 1 ? 1 : 2;
    return options;
  }
  static ShardId Last(QueueScene* scene) {
    return static_cast<ShardId>(scene->node().shards() - 1);
  }
  static void Begin(QueueScene* scene) {
    scene->Away({"archive", std::get<2>(GetParam()), Last(scene), "archive"});
    scene->Listen({"live", "t", 0, "", false});
  }

  // While it is full, and when it has been read.
  static void Check(QueueScene* scene, const std::vector<int>& acknowledged) {
    for (ShardId shard = 0; shard <= Last(scene); ++shard)
      EXPECT_THAT(scene->Publish({"t", 3, shard}), testing::IsEmpty()) << shard;
    EXPECT_EQ(scene->Drain("live"), acknowledged);
    EXPECT_EQ(scene->Drain("archive"), acknowledged);
    scene->Leave("archive");
    const std::vector<int> later = scene->Publish({"t", 3});
    EXPECT_EQ(later.size(), 3U);
    EXPECT_EQ(scene->Drain("archive"), later);
    if (scene->node().shards() == 6) {
      EXPECT_THAT(scene->node().CompareRoutes(), testing::IsEmpty());
    }
  }
};

TEST_P(RefusalTest, AtTheBoundOfARule) {
  NodeOptions options = Options();
  options.queue_rules = {Refusing("archive", 20)};
  QueueScene scene(options);
  Begin(&scene);
  EXPECT_EQ(scene.Publish({"t", 30}), Numbers(1, 20));
  EXPECT_EQ(scene.Dropped(DropReason::kQueueRefuses), 10U);
  EXPECT_THAT(scene.warnings(), testing::ElementsAre(testing::HasSubstr(
                                    "queue.refusing client_id=" + scene.IdOf("archive"))));
  Check(&scene, Numbers(1, 20));
}

TEST_P(RefusalTest, AtTheNodesQuota) {
  NodeOptions options = Options();
  options.limits.max_total_queued_bytes = kRefusingQuota;
  QueueScene scene(options);
  Begin(&scene);
  const std::vector<int> acknowledged = scene.Publish({"t", 120});
  EXPECT_GE(scene.Used(), kRefusingQuota * 15 / 16);
  EXPECT_LE(scene.Used(), kRefusingQuota);
  Check(&scene, acknowledged);
}

TEST_P(RefusalTest, AfterARestart) {
  NodeOptions options = Options();
  options.queue_rules = {Refusing("archive", 20)};
  QueueScene scene(options);
  Begin(&scene);
  scene.Publish({"t", 20});
  scene.node().Crash();
  scene.Listen({"live", "t", 0, "", false});
  EXPECT_THAT(scene.Publish({"t", 3}), testing::IsEmpty());
  EXPECT_THAT(scene.Drain("live"), testing::IsEmpty());
}

TEST_P(RefusalTest, WhileTheDiskIsFull) {
  QueueScene scene(Options());
  Begin(&scene);
  const std::vector<int> acknowledged = scene.Publish({"t", 2});
  scene.node().SetFull(true, Last(&scene));
  scene.node().Advance(1);
  EXPECT_THAT(scene.Publish({"t", 3}), testing::IsEmpty());
  EXPECT_EQ(scene.Drain("live"), acknowledged);
  scene.node().SetFull(false, Last(&scene));
  scene.node().Advance(1);
  EXPECT_EQ(scene.Publish({"t", 3}).size(), 3U);
}

TEST_P(RefusalTest, UntilTheRuleIsGone) {
  NodeOptions options = Options();
  options.queue_rules = {Refusing("archive", 2)};
  QueueScene scene(options);
  Begin(&scene);
  EXPECT_EQ(scene.Publish({"t", 3}), Numbers(1, 2));
  scene.node().SetQueueRules({});
  EXPECT_EQ(scene.Publish({"t", 3}), Numbers(4, 6));
}

INSTANTIATE_TEST_SUITE_P(Places, RefusalTest,
                         testing::Values(std::tuple(1, 1, "t"), std::tuple(1, 1, "$share/g/t"),
                                         std::tuple(1, 2, "#"), std::tuple(1, 2, "$share/g/t"),
                                         std::tuple(3, 2, "t"), std::tuple(3, 2, "$share/g/#")));

TEST(FullMemberTest, AGroupRefusesOnlyWhenAllOfItsMembersDo) {
  NodeOptions options;
  options.shards = 2;
  options.queue_rules = {Refusing("small", 2), Refusing("large", 10)};
  QueueScene scene(options);
  scene.Away({"a", "$share/g/t", 0, "small"});
  scene.Away({"b", "$share/g/t", 1, "small"});
  scene.Away({"c", "$share/g/t", 1, "large"});
  EXPECT_EQ(scene.Publish({"t", 20}), Numbers(1, 14));
  EXPECT_EQ(scene.session("a").waiting_messages(), 2U);
  EXPECT_EQ(scene.session("b").waiting_messages(), 2U);
}

TEST(FullMemberTest, AMarkMovesWithItsPartitionAndEndsWithItsSession) {
  NodeOptions options;
  options.nodes = 3;
  options.copies = 2;
  options.queue_rules = {Refusing("archive", 2)};
  QueueScene scene(options);
  scene.Away({"archive", "t", 2, "archive"});
  scene.Listen({"live", "t", 0, "", false});
  scene.Publish({"t", 2});
  scene.node().Give(scene.session("archive").key.partition, 1);
  scene.node().Settle();
  EXPECT_THAT(scene.Publish({"t", 3}), testing::IsEmpty());
  EXPECT_EQ(scene.Drain("live"), Numbers(1, 2));
  scene.Listen({"archive", "elsewhere", 2, "archive", false});  // a clean start
  EXPECT_EQ(scene.Publish({"t", 3}).size(), 3U);
  scene.node().Advance(routes::RouteReplica::kGatherMs);
  EXPECT_THAT(scene.node().CompareRoutes(), testing::IsEmpty());
}

TEST(ThrottleTest, PublishersAreThrottledBeforeTheyAreRefused) {
  NodeOptions options;
  options.shards = 2;
  options.queue_rules = {Refusing("slow", 80)};
  QueueScene scene(options);
  scene.Listen({"slow", "t", 1, "slow"});
  const TimeMs began = scene.node().now();
  EXPECT_EQ(scene.Publish({"t", 80}).size(), 80U);  // ten are in flight
  EXPECT_EQ(scene.node().now(), began);
  EXPECT_EQ(scene.Publish({"t", 12}), Numbers(81, 90));
  EXPECT_GE(scene.node().now(), began + (9 * clients::RateLimiter::kThrottleMs));
  EXPECT_EQ(scene.Drain("slow"), Numbers(1, 90));
}

TEST(ThrottleTest, NotForLong) {
  NodeOptions options;
  options.queue_rules = {Refusing("stuck", 800)};
  QueueScene scene(options);
  scene.Listen({"stuck", "t", 0, "stuck"});
  scene.Publish({"t", 715});
  scene.node().Advance(Quota::kThrottleAtMostMs);
  const TimeMs began = scene.node().now();
  EXPECT_EQ(scene.Publish({"t", 50}).size(), 50U);
  EXPECT_EQ(scene.node().now(), began);
}

TEST(RefusingQueueTest, AtTheQuotaItStopsItsOwnPublishersAndNoOthers) {
  NodeOptions options;
  options.shards = 2;
  options.limits.max_total_queued_bytes = 4 * kRefusingQuota;
  options.limits.when_node_full = WhenFull::kDrop;
  options.queue_rules = {Refusing("archive")};
  QueueScene scene(options);
  scene.Away({"archive", "archive", 1, "archive"});
  scene.Away({"short", "short", 0});
  scene.Away({"forgotten", "other", 0});
  const std::vector<int> archived = scene.Publish({"archive", 500});
  EXPECT_LT(archived.size(), 400U);
  const std::vector<int> few = scene.Publish({"short", 5});
  EXPECT_EQ(few.size(), 5U);
  EXPECT_EQ(scene.Publish({"other", 200}).size(), 200U);
  EXPECT_LE(scene.Used(), (4 * kRefusingQuota) + 2'000);
  EXPECT_EQ(scene.Drain("short"), few);
  EXPECT_EQ(scene.Drain("archive"), archived);
}

TEST(RefusingQueueTest, ALargerQueueThatDropsGivesWayFirst) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = kRefusingQuota;
  options.queue_rules = {{"viewer", "", 0, 0, QueueDrop::kDefault, WhenFull::kDrop}};
  QueueScene scene(options);
  scene.Away({"viewer", "#", 0, "viewer"});
  scene.Away({"archive", "t"});
  EXPECT_EQ(scene.Publish({"other", 200}).size(), 200U);
  const std::vector<int> archived = scene.Publish({"t", 40});
  EXPECT_EQ(archived.size(), 40U);
  EXPECT_EQ(scene.Drain("archive"), archived);
}

}  // namespace
}  // namespace skein::shard::queues

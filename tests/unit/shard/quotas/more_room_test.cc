// A higher limit never gives less room, and neither do more threads.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/three_nodes.h"

namespace skein::shard::queues {
namespace {

constexpr size_t kRoomPayloadBytes = 9'800;  // a message costs about 10,000
constexpr int kMoreThanFits = 90;

NodeOptions SharingQuota(ShardId shards, uint64_t quota, uint32_t percent) {
  NodeOptions options;
  options.shards = shards;
  options.limits.max_total_queued_bytes = quota;
  options.limits.when_node_full = WhenFull::kDrop;
  options.limits.max_user_queued_percent = percent;
  return options;
}

// Returns how many messages stay in the queues of a user who has a session on each of some shards.
size_t RoomOfUser(const NodeOptions& options, ShardId sessions) {
  QueueScene scene(options);
  for (ShardId shard = 0; shard < sessions; ++shard)
    scene.Away({"s" + std::to_string(shard), "t", shard, "ann"});
  scene.Publish({"t", kMoreThanFits / sessions, 0, {}, kRoomPayloadBytes});
  size_t kept = 0;
  for (ShardId shard = 0; shard < sessions; ++shard)
    kept += scene.Drain("s" + std::to_string(shard)).size();
  return kept;
}

TEST(MoreRoomTest, ASessionsRoomGrowsWithEachLimitWhateverTheThreads) {
  size_t with_lower_quota[101] = {};
  for (const uint64_t quota : {400'000U, 500'000U, 800'000U}) {
    size_t with_lower_percent = 0;
    for (const uint32_t percent : {25U, 50U, 100U}) {
      SCOPED_TRACE(testing::Message() << percent << " % of " << quota);
      const size_t room = RoomOfUser(SharingQuota(1, quota, percent), 1);
      EXPECT_GT(room, std::exchange(with_lower_percent, room));
      EXPECT_GT(room, std::exchange(with_lower_quota[percent], room));
      EXPECT_EQ(RoomOfUser(SharingQuota(4, quota, percent), 1), room);
    }
  }
}

TEST(MoreRoomTest, AUsersShareHoldsForAllThreadsTogether) {
  const size_t room = RoomOfUser(SharingQuota(1, 800'000, 50), 1);
  EXPECT_EQ(RoomOfUser(SharingQuota(4, 800'000, 50), 2), room);
  EXPECT_EQ(RoomOfUser(SharingQuota(4, 800'000, 50), 4), room);
}

TEST(MoreRoomTest, ALargePayloadCountsOnceInAUsersShare) {
  QueueScene scene(SharingQuota(4, 800'000, 50));
  for (ShardId shard = 0; shard < 4; ++shard)
    scene.Away({"s" + std::to_string(shard), "t", shard, "ann"});
  scene.Publish({"t", 4, 0, {}, 120'000});
  for (ShardId shard = 0; shard < 4; ++shard)
    EXPECT_EQ(scene.Drain("s" + std::to_string(shard)), Numbers(1, 3));
}

TEST(MoreRoomTest, AShareThatIsSetLaterCutsNothingAndHoldsOnceTheQueuesHaveShrunk) {
  QueueScene scene(SharingQuota(2, 4'000'000, 100));
  scene.Away({"a", "t", 0, "ann"});
  scene.Away({"b", "t", 1, "ann"});
  scene.Publish({"t", 5, 0, {}, 120'000});
  scene.node().Redefine([](Definitions* next) { next->limits.max_user_queued_percent = 10; });
  scene.Publish({"t", 1});
  scene.Publish({"t", 1, 0, {}, 120'000});
  for (const char* id : {"a", "b"}) {
    EXPECT_EQ(scene.Drain(id), Numbers(1, 6));
    scene.Leave(id);
  }
  scene.node().Advance(1'000);
  scene.Publish({"t", 4, 0, {}, 120'000});
  EXPECT_EQ(scene.Drain("a"), Numbers(8, 10));
}

TEST(MoreRoomTest, OnePublisherCanFillTheOutboxButTwoCannotOverfillIt) {
  NodeOptions options = ThreeNodes();
  options.limits.max_outbox_bytes = 400'000;
  options.limits.hold_ms = 0;
  QueueScene scene(options);
  scene.Away({"s", "t", 2});
  scene.node().Kill(1);
  scene.node().Advance(20'000);
  EXPECT_GE(scene.Publish({"t", 50, 0, {}, kRoomPayloadBytes}).size(), 38U);
  EXPECT_TRUE(scene.Publish({"t", 5, 1, {}, kRoomPayloadBytes}).empty());
}

}  // namespace
}  // namespace skein::shard::queues

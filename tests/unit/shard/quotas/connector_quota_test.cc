// Connectors share one quota, at which the largest of their queues gives way if it drops.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

class ConnectorQuotaTest : public testing::Test {
 protected:
  static constexpr uint64_t kShared = 1'000'000;
  static constexpr const char* kA = "$connector/a";
  static constexpr const char* kB = "$connector/b";

  static NodeOptions Options() {
    NodeOptions options;
    options.shards = 2;
    options.limits.max_total_connector_bytes = kShared;
    options.limits.when_node_full = WhenFull::kDrop;
    return options;
  }
  // Each message is about a hundredth of the quota. No publisher is ever refused.
  static std::vector<int> Fill(QueueScene* scene, const std::string& topic, int percent,
                               std::optional<uint32_t> expiry_seconds = std::nullopt) {
    std::vector<int> taken = scene->Publish({topic, percent, 0, expiry_seconds, 9'800});
    EXPECT_EQ(taken.size(), static_cast<size_t>(percent));
    return taken;
  }
  static void Wait(QueueScene* scene) {
    for (int i = 0; i < 12; ++i)
      scene->node().Advance(1'000);
  }
};

TEST_F(ConnectorQuotaTest, TheLargestQueueGivesWayToOneOnAnotherShard) {
  for (const QueueDrop drop : {QueueDrop::kNewest, QueueDrop::kOldest}) {
    NodeOptions options = Options();
    options.limits.queue_drop = drop;
    QueueScene scene(options);
    scene.Listen({kA, "a", 0});
    scene.Listen({kB, "b", 1});
    Fill(&scene, "a", 90);
    EXPECT_TRUE(scene.warnings().empty());
    Fill(&scene, "a", 30);
    const std::vector<int> small = Fill(&scene, "b", 30);
    EXPECT_LE(scene.session(kA).held_bytes() + scene.session(kB).held_bytes(), kShared);
    EXPECT_EQ(scene.Drain(kB), small);
    const std::vector<int> kept = scene.Drain(kA);
    ASSERT_GE(kept.size(), 60U);
    EXPECT_EQ(kept.back() == 120, drop == QueueDrop::kOldest);
    EXPECT_EQ(kept.size() + scene.Dropped(DropReason::kLargestQueue), 120U);
    EXPECT_THAT(scene.warnings(),
                testing::Contains(testing::HasSubstr("limit=max_total_connector_bytes")));
    Wait(&scene);
    const std::vector<int> later = Fill(&scene, "a", 90);
    EXPECT_EQ(scene.Drain(kA), later);
  }
}

TEST_F(ConnectorQuotaTest, ClientsAndConnectorsTakeNoRoomFromEachOther) {
  for (const std::string flooded : {"client", kA}) {
    NodeOptions options = Options();
    options.limits.max_total_queued_bytes = kShared;
    QueueScene scene(options);
    const std::string other = flooded == kA ? "client" : kA;
    scene.Away({flooded, "flood"});
    scene.Away({other, "other"});
    const std::vector<int> all = Fill(&scene, "other", 90);
    Fill(&scene, "flood", 150);
    EXPECT_EQ(scene.Drain(other), all);
    EXPECT_NEAR(static_cast<double>(scene.Drain(flooded).size()), 93, 3);
  }
}

TEST_F(ConnectorQuotaTest, TheLimitOfOneConnectorStillHolds) {
  NodeOptions options = Options();
  options.limits.max_connector_queued_bytes = kShared / 4;
  QueueScene scene(options);
  scene.Away({kA, "a"});
  Fill(&scene, "a", 50);
  EXPECT_EQ(scene.Drain(kA), Numbers(1, 25));
  EXPECT_EQ(scene.Dropped(DropReason::kQueueBytes), 25U);
}

TEST_F(ConnectorQuotaTest, ExpiredMessagesGoFirst) {
  QueueScene scene(Options());
  scene.Away({kA, "a", 0});
  scene.Away({kB, "b", 1});
  Fill(&scene, "b", 30, /*expiry_seconds=*/1);
  scene.node().Advance(2'000);
  const std::vector<int> all = Fill(&scene, "a", 90);
  EXPECT_EQ(scene.Drain(kA), all);
}

TEST_F(ConnectorQuotaTest, AShortQueueDoesNotPayForAnothersMessagesInFlight) {
  QueueScene scene(Options());
  scene.Listen({.id = kA, .filter = "a", .window = 200});
  scene.Away({kB, "b", 1});
  Fill(&scene, "a", 110);
  const std::vector<int> all = Fill(&scene, "b", 10);
  Wait(&scene);
  EXPECT_EQ(scene.Drain(kB), all);
}

TEST_F(ConnectorQuotaTest, AHandoverAndARestartCutNoQueue) {
  for (const NodeNumber home : {NodeNumber{0}, kNoNode}) {
    NodeOptions options = Options();
    options.nodes = 3;
    QueueScene scene(options);
    scene.Away({kA, "a", 0});
    scene.Away({kB, "b", 3});
    const std::vector<int> of_b = Fill(&scene, "b", 80);
    Fill(&scene, "a", 80);
    const session::PartitionId partition = scene.node().PartitionOf(scene.IdOf(kA));
    scene.node().SetHome(partition, home);
    scene.node().Give(partition, 1);
    Wait(&scene);
    ASSERT_EQ(scene.node().OwnerOf(partition), 1);
    const int more = home == kNoNode ? 4 : 20;  // the heir has the quota of a node that returns
    Fill(&scene, "a", more);
    scene.node().Crash();
    Wait(&scene);
    EXPECT_EQ(scene.session(kA).waiting_messages(), static_cast<uint64_t>(80 + more));
    EXPECT_EQ(scene.Drain(kB), of_b);
  }
}

}  // namespace
}  // namespace skein::shard::queues

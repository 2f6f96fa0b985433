// The life of a declared queue's session.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

class DeclaredQueuesTest : public ::testing::Test {
 protected:
  NodeOptions Declaring(NodeOptions options) {
    options.complete = [this](ShardOptions* shard, Ports*) { shard->queues = queues_; };
    return options;
  }

  std::vector<DeclaredQueue> queues_ = {{"g", "jobs/#"}};
};

TEST_F(DeclaredQueuesTest, OnlyAnUndeclaredQueueEndsAndNoEventSaysSo) {
  queues_.push_back({"removed", "jobs/#"});
  QueueScene scene(Declaring({.presence = true}));
  Node& node = scene.node();
  scene.Away({"watcher", "$events/#"});
  scene.Publish({"jobs/a", 3});
  queues_.pop_back();
  node.Crash();
  node.Advance(session::kUndeclaredQueueExpiryMs - 60'000);
  ASSERT_NE(node.session("$queue/removed"), nullptr);
  const uint64_t events = scene.session("watcher").waiting_messages();
  ASSERT_GT(events, 0);
  node.Advance(120'000);
  EXPECT_EQ(node.session("$queue/removed"), nullptr);
  EXPECT_EQ(scene.session("watcher").waiting_messages(), events);
  ASSERT_NE(node.session("$queue/g"), nullptr);
  EXPECT_EQ(node.session("$queue/g")->waiting_messages(), 3);
}

TEST_F(DeclaredQueuesTest, AQueueMovesWithItsPartition) {
  Crew crew(Declaring({.shards = 2, .nodes = 3, .copies = 2}));
  Node& node = crew.node();
  crew.Publish(10);
  const session::PartitionId partition = node.PartitionOf("$queue/g");
  const auto heir = static_cast<NodeNumber>((node.OwnerOf(partition) + 1) % 3);
  node.Give(partition, heir);
  crew.Publish(10);
  crew.RunUntil([&] { return node.OwnerOf(partition) == heir; });
  crew.Join("worker", "$queue/g");
  crew.Finish(20);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 20));
  EXPECT_EQ(node.CompareRoutes(), std::vector<std::string>());
}

}  // namespace
}  // namespace skein::shard::groups

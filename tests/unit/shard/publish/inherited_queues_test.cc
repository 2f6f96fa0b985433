// Queues that come to a node with their partitions, near its quota. See three_nodes.h for the cast.
#include <gtest/gtest.h>

#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/three_nodes.h"

namespace skein::shard::publish {
namespace {

// Node 1 has the queue "b", and node 2 the queue "c" and the copy of "b". Each is 80 % of a quota.
class InheritedQueuesTest : public testing::TestWithParam<WhenFull> {
 protected:
  static constexpr uint64_t kQuota = 1'000'000;
  static constexpr size_t kBytes = 9'800;  // with its overhead about a hundredth of the quota

  InheritedQueuesTest() : scene_(Options()) {
    scene_.Away({"b", "b", 2});
    scene_.Away({"c", "c", 5});
    b_ = Publish("b", 80);
    c_ = Publish("c", 80);
    partition_ = scene_.node().PartitionOf(scene_.IdOf("b"));
  }

  static NodeOptions Options() {
    NodeOptions options = ThreeNodes();
    options.copies = 2;
    options.limits.max_total_queued_bytes = kQuota;
    options.limits.when_node_full = GetParam();
    return options;
  }
  std::vector<int> Publish(const std::string& topic, int count) {
    return scene_.Publish({topic, count, 0, std::nullopt, kBytes});
  }
  void Append(std::vector<int>* all, const std::string& topic, int count) {
    const std::vector<int> more = Publish(topic, count);
    EXPECT_EQ(more.size(), static_cast<size_t>(count));
    all->insert(all->end(), more.begin(), more.end());
  }
  void Wait() {
    for (int i = 0; i < 30; ++i)
      scene_.node().Advance(1'000);
  }
  // home: kNoNode if node 1 has left permanently.
  void MoveB(NodeNumber home) {
    scene_.node().SetHome(partition_, home);
    scene_.node().Give(partition_, 2);
    Wait();
    ASSERT_EQ(scene_.node().OwnerOf(partition_), 2);
  }

  QueueScene scene_;
  std::vector<int> b_;
  std::vector<int> c_;
  session::PartitionId partition_ = 0;
};

TEST_P(InheritedQueuesTest, WhileANodeIsAwayItsHeirHasItsQuota) {
  MoveB(/*home=*/1);
  Append(&b_, "b", 10);
  Append(&c_, "c", 10);
  Wait();
  EXPECT_EQ(scene_.Drain("b"), b_);
  EXPECT_EQ(scene_.Drain("c"), c_);
}

TEST_P(InheritedQueuesTest, AfterALeaveAllStaysAndALittleMoreFits) {
  MoveB(kNoNode);
  Append(&b_, "b", 4);
  Wait();
  EXPECT_EQ(scene_.Drain("b"), b_);
  EXPECT_EQ(scene_.Drain("c"), c_);
}

TEST_P(InheritedQueuesTest, ARestartKeepsWhatIsAboveTheQuota) {
  MoveB(kNoNode);
  scene_.node().Crash();
  Wait();
  EXPECT_EQ(scene_.Drain("b"), b_);
  EXPECT_EQ(scene_.Drain("c"), c_);
}

TEST_P(InheritedQueuesTest, TheQuotaBoundsAgainOnceTheyHaveShrunk) {
  MoveB(kNoNode);
  Publish("b", 100);
  Wait();
  EXPECT_LT(scene_.Used(), 175 * kQuota / 100);
  scene_.Drain("b");
  scene_.Leave("b");
  Publish("b", 100);
  Wait();
  EXPECT_LE(scene_.Used(), kQuota);
}

// One user has both queues, each 80 % of the user's bound.
TEST(InheritedUserQueuesTest, AfterALeaveAllStaysAndALittleMoreFits) {
  NodeOptions options = ThreeNodes();
  options.copies = 2;
  options.limits.max_total_queued_bytes = 4'000'000;
  options.limits.max_user_queued_percent = 25;
  options.limits.queue_drop = QueueDrop::kOldest;
  QueueScene scene(options);
  const auto publish = [&](const char* topic, int count) {
    return scene.Publish({topic, count, 0, std::nullopt, 9'800});
  };
  scene.Away({"b", "b", 2, "ann"});
  scene.Away({"c", "c", 4, "ann"});
  std::vector<int> b = publish("b", 80);
  publish("c", 80);
  const session::PartitionId partition = scene.node().PartitionOf(scene.IdOf("b"));
  scene.node().SetHome(partition, kNoNode);
  scene.node().Give(partition, 2);
  for (int i = 0; i < 30; ++i)
    scene.node().Advance(1'000);
  for (const int number : publish("b", 4))
    b.push_back(number);
  EXPECT_EQ(scene.Drain("b"), b);
  scene.Leave("b");
  publish("b", 100);
  EXPECT_LE(scene.Used(), 1'000'000U) << "the bound holds again";
}

INSTANTIATE_TEST_SUITE_P(Modes, InheritedQueuesTest,
                         testing::Values(WhenFull::kDrop, WhenFull::kRefuse));

}  // namespace
}  // namespace skein::shard::publish

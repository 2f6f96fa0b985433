// A declared queue counts the QoS 0 jobs that it does not keep, and hands out none while paused.
#include <gtest/gtest.h>

#include <utility>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

DeclaredQueue QueueWithoutQos0(bool paused = false) {
  return {
      .name = "g", .from = "jobs/#", .queue_qos0 = false, .upgrade_qos0 = false, .paused = paused};
}

// The parameter is the number of shards, and of nodes.
class Qos0JobsTest : public testing::TestWithParam<std::pair<ShardId, NodeNumber>> {
 protected:
  void Declare(const DeclaredQueue& queue) {
    crew_.node().Redefine([&](Definitions* definitions) { definitions->queues = {queue}; });
    crew_.Run(200);
  }
  uint64_t Counted() {
    return crew_.Total([this](ShardId at) {
      const Env& env = crew_.node().core(at).state().env;
      return env.job_counts.Of(
          env.options.queues[0])[static_cast<size_t>(JobOutcome::kQos0Dropped)];
    });
  }
  uint64_t Dropped(DropReason reason) {
    return crew_.Total([&](ShardId at) { return crew_.node().Dropped(reason, at); });
  }

  Crew crew_{
      {.shards = GetParam().first, .nodes = GetParam().second, .queues = {QueueWithoutQos0()}}};
};

INSTANTIATE_TEST_SUITE_P(Sizes, Qos0JobsTest,
                         testing::Values(std::pair(1, 1), std::pair(2, 1), std::pair(2, 3)));

TEST_P(Qos0JobsTest, EachJobWithoutAWorkerCountsOnce) {
  crew_.Publish(20, Qos::kAtMostOnce);
  EXPECT_EQ(Counted(), 20);
  crew_.AllAway({"first", "second"});
  crew_.Publish(20, Qos::kAtMostOnce);
  EXPECT_EQ(Counted(), 40);
  EXPECT_EQ(Dropped(DropReason::kQos0Job), 40);
  EXPECT_EQ(Dropped(DropReason::kNoSubscriber), 0);
  crew_.Connect("second");
  crew_.Publish(20, Qos::kAtMostOnce);
  EXPECT_EQ(crew_.Sorted(), Numbers(41, 60));
  EXPECT_EQ(Counted(), 40);
}

TEST_P(Qos0JobsTest, AJobThatItsWorkerCannotTakeCounts) {
  crew_["worker"].largest = 100;
  crew_.Join("worker");
  crew_.padding = 100;
  crew_.Publish(20, Qos::kAtMostOnce);
  EXPECT_EQ(Counted(), 20);
  EXPECT_EQ(Dropped(DropReason::kPacketTooLarge), 20);
  EXPECT_EQ(Dropped(DropReason::kQos0Job), 0);
}

TEST_P(Qos0JobsTest, APausedQueueHandsOutNoneAndCountsThem) {
  crew_["watcher"].qos = Qos::kAtMostOnce;
  crew_.Join("watcher");
  crew_.Join("worker");
  Declare(QueueWithoutQos0(/*paused=*/true));
  crew_.Publish(20, Qos::kAtMostOnce);
  EXPECT_EQ(Counted(), 20);
  Declare(QueueWithoutQos0());
  crew_.Publish(20, Qos::kAtMostOnce);
  EXPECT_EQ(crew_.Sorted(), Numbers(21, 40));
}

TEST_P(Qos0JobsTest, APausedQueueThatKeepsThemHandsThemOutLater) {
  crew_.Join("worker");
  for (const bool upgrade : {false, true}) {
    DeclaredQueue queue{.name = "g",
                        .from = "jobs/#",
                        .queue_qos0 = !upgrade,
                        .upgrade_qos0 = upgrade,
                        .paused = true};
    Declare(queue);
    const size_t before = crew_.done().size();
    crew_.Publish(20, Qos::kAtMostOnce);
    crew_.Run(500);
    EXPECT_EQ(crew_.done().size(), before);
    queue.paused = false;
    Declare(queue);
    crew_.Finish(before + 20);
  }
  EXPECT_EQ(crew_.Sorted(), Numbers(1, 40));
  EXPECT_EQ(Counted(), 0);
}

}  // namespace
}  // namespace skein::shard::groups

// Batches between the shards and a route stream: fairness, bounds, and who is woken.
#include "cluster/link/route_queues.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

namespace skein::cluster {
namespace {

class RouteQueuesTest : public testing::Test {
 protected:
  static constexpr size_t kLarge = RouteQueues::kFrameBytes / 4;

  void Send(ShardId from, size_t count, size_t bytes) {
    std::vector<shard::RouteBatch> batches(count, {.from = from, .bytes = bytes});
    queues_.Send(&batches);
    EXPECT_TRUE(batches.empty());
  }
  std::vector<ShardId> SendersOfNextFrame() {
    std::vector<ShardId> senders;
    for (const shard::RouteBatch& batch : queues_.NextFrame())
      senders.push_back(batch.from);
    return senders;
  }

  int stream_wakes_ = 0;
  std::vector<ShardId> reader_wakes_;
  RouteQueues queues_{
      2, 3, {[this] { ++stream_wakes_; }, [this](ShardId from) { reader_wakes_.push_back(from); }}};
};

TEST_F(RouteQueuesTest, AWholeTableLeavesInFramesAndLetsOtherShardsPass) {
  Send(0, 100, kLarge);
  Send(1, 1, kLarge);
  EXPECT_THAT(SendersOfNextFrame(), testing::ElementsAre(0, 1, 0, 0));
  EXPECT_EQ(queues_.Unsent(0), 97 * kLarge);
  EXPECT_EQ(queues_.Unsent(1), 0u);
}

TEST_F(RouteQueuesTest, OnlyAnIdleStreamIsWoken) {
  EXPECT_TRUE(queues_.NextFrame().empty());
  Send(0, 1, 10);
  Send(1, 1, 10);
  EXPECT_EQ(stream_wakes_, 1);
  EXPECT_EQ(queues_.NextFrame().size(), 2u);
  Send(0, 1, 10);
  EXPECT_EQ(stream_wakes_, 1) << "it asks again when it has written";
}

TEST_F(RouteQueuesTest, OnlyAReaderThatWaitsIsWoken) {
  EXPECT_FALSE(queues_.Take(2).has_value());
  EXPECT_TRUE(queues_.Add({.from = 0}));
  EXPECT_TRUE(queues_.Add({.from = 2}));
  EXPECT_TRUE(queues_.Add({.from = 2}));
  EXPECT_THAT(reader_wakes_, testing::ElementsAre(2));
}

TEST_F(RouteQueuesTest, AFullQueueStopsTheStreamUntilItsReaderTakes) {
  EXPECT_TRUE(queues_.Add({.from = 1, .bytes = RouteQueues::kMostUntaken}));
  EXPECT_FALSE(queues_.HasRoom());
  EXPECT_FALSE(queues_.Take(0).has_value());
  EXPECT_EQ(stream_wakes_, 0);
  EXPECT_TRUE(queues_.Take(1).has_value());
  EXPECT_EQ(stream_wakes_, 1);
  EXPECT_TRUE(queues_.HasRoom());
}

TEST_F(RouteQueuesTest, ShardsThatDoNotExistAreRefused) {
  EXPECT_FALSE(queues_.Add({.from = 3}));
  EXPECT_FALSE(queues_.Add({.from = 0, .to = 2}));
  EXPECT_FALSE(queues_.Take(3).has_value());
}

TEST_F(RouteQueuesTest, AClosedLinkKeepsWhatHasArrivedAndSendsNothing) {
  Send(0, 1, 10);
  EXPECT_TRUE(queues_.Add({.from = 0}));
  queues_.Close();
  Send(0, 1, 10);
  EXPECT_TRUE(queues_.closed());
  EXPECT_EQ(stream_wakes_, 1);
  EXPECT_EQ(queues_.Unsent(0), 0u);
  EXPECT_TRUE(queues_.NextFrame().empty());
  EXPECT_TRUE(queues_.Take(0).has_value());
}

}  // namespace
}  // namespace skein::cluster

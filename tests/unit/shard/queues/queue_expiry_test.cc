// Expired messages hold no room that a live one needs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <random>

#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

NodeOptions AtMost(uint32_t messages, QueueDrop drop = QueueDrop::kNewest) {
  NodeOptions options;
  options.limits.max_queued_messages = messages;
  options.limits.queue_drop = drop;
  return options;
}

TEST(QueueExpiryTest, TheyLeaveAnOfflineQueueWithinAMinute) {
  QueueScene scene({});
  scene.Away({"d", "t"});
  scene.Publish({"t", 3, 0, 3'600});
  scene.Publish({"t", 5, 0, 1});
  scene.Publish({"t", 2});
  scene.Publish({"t", 5, 0, 30});
  scene.node().Advance(QuotaEnforcer::kSweepEveryMs);
  EXPECT_EQ(scene.Dropped(DropReason::kExpired), 5U);
  scene.node().Advance(QuotaEnforcer::kSweepEveryMs);
  EXPECT_EQ(scene.Dropped(DropReason::kExpired), 10U);
  scene.node().Crash();
  EXPECT_EQ(scene.session("d").stored.messages, 5U);
  EXPECT_THAT(scene.Drain("d"), testing::ElementsAre(1, 2, 3, 9, 10));
}

TEST(QueueExpiryTest, AlsoAfterARestart) {
  QueueScene scene({});
  scene.Away({"d", "t"});
  scene.Publish({"t", 5, 0, 30});
  scene.node().Crash();
  scene.node().Advance(QuotaEnforcer::kSweepEveryMs);
  EXPECT_EQ(scene.session("d").stored.messages, 5U);
  scene.node().Advance(QuotaEnforcer::kSweepEveryMs);
  EXPECT_EQ(scene.Used(), 0U);
}

TEST(QueueExpiryTest, TheyMakeRoomAtTheBoundOfTheQueue) {
  for (const QueueDrop drop : {QueueDrop::kNewest, QueueDrop::kOldest}) {
    for (const bool restarts : {false, true}) {
      QueueScene scene(AtMost(5, drop));
      scene.Away({"d", "t"});
      scene.Publish({"t", 1});
      scene.Publish({"t", 4, 0, 1});
      if (restarts) scene.node().Crash();
      scene.node().Advance(1'000);
      scene.Publish({"t", 4});
      EXPECT_EQ(scene.Dropped(DropReason::kQueueFull), 0U);
      scene.Publish({"t", 2});
      EXPECT_EQ(scene.Dropped(DropReason::kQueueFull), 2U);
      const std::vector<int> first = {1, 6, 7, 8, 9};
      EXPECT_EQ(scene.Drain("d"), drop == QueueDrop::kNewest ? first : Numbers(7, 11));
    }
  }
}

TEST(QueueExpiryTest, AndInMemory) {
  for (const bool durable : {false, true}) {
    QueueScene scene(AtMost(3));
    scene.Listen({"s", "t", 0, "", durable, 1});
    scene.Publish({"t", 2});
    scene.Publish({"t", 2, 0, 1});
    scene.node().Advance(1'000);
    scene.Publish({"t", 3});
    EXPECT_THAT(scene.Drain("s"), testing::ElementsAre(1, 2, 5, 6));
  }
}

TEST(QueueExpiryTest, AndAtTheNodesQuotaOnAnotherShard) {
  for (const WhenFull when : {WhenFull::kDrop, WhenFull::kRefuse}) {
    NodeOptions options;
    options.shards = 2;
    options.limits.max_total_queued_bytes = 200'000;
    options.limits.when_node_full = when;
    QueueScene scene(options);
    scene.Away({"old", "old", 1});
    scene.Away({"live", "live", 0});
    scene.Publish({"old", 50, 0, 1});
    scene.node().Advance(1'000);
    const std::vector<int> all = scene.Publish({"live", 170});
    EXPECT_EQ(all.size(), 170U);
    EXPECT_EQ(scene.Drain("live"), all);
  }
}

TEST(QueueExpiryTest, AndInAQueueThatRefuses) {
  NodeOptions options;
  options.shards = 2;
  options.queue_rules = {{"", "", 3, 0, QueueDrop::kDefault, WhenFull::kRefuse}};
  QueueScene scene(options);
  scene.Away({"d", "t", 1});
  EXPECT_EQ(scene.Publish({"t", 4, 0, 1}), Numbers(1, 3));
  scene.node().Advance(1'000);
  EXPECT_EQ(scene.Publish({"t", 4}), Numbers(5, 7));
}

// One step of a subscriber, a publisher or the clock.
void ActAtRandom(QueueScene* scene, std::mt19937* random, std::vector<int>* received) {
  const auto below = [random](uint32_t bound) {
    return static_cast<uint32_t>((*random)() % bound);
  };
  const uint32_t what = below(10);
  if (what < 5) {
    Burst burst{what == 0 ? "other" : "t", static_cast<int>(1 + below(12))};
    if (below(2) == 0) burst.expiry_seconds = 1 + below(40);
    burst.payload_bytes = 10 + below(2'000);
    scene->Publish(burst);
  } else if (what < 7) {
    scene->node().Advance(below(15'000));
  } else if (what < 9) {
    scene->Leave("d");
  } else {
    const std::vector<int> more = scene->Drain("d", static_cast<int>(below(20)));
    received->insert(received->end(), more.begin(), more.end());
  }
}

TEST(QueueExpiryTest, EachMessageArrivesInOrderOrIsCounted) {
  for (uint32_t seed = 0; seed < 24; ++seed) {
    SCOPED_TRACE(seed);
    NodeOptions options = AtMost(seed % 3 == 0 ? Limits::kAnyMessages : 40,
                                 seed % 2 == 0 ? QueueDrop::kNewest : QueueDrop::kOldest);
    options.limits.max_total_queued_bytes = 80'000;
    options.limits.queue_page_messages = 6;
    QueueScene scene(options);
    scene.Away({"d", "t", 0, "", true, 3});
    scene.Away({"other", "other"});
    std::mt19937 random(seed);
    std::vector<int> received;
    for (int step = 0; step < 200; ++step) {
      ActAtRandom(&scene, &random, &received);
      ASSERT_LE(scene.Used(), options.limits.max_total_queued_bytes);
    }
    const std::vector<int> rest = scene.Drain("d");
    received.insert(received.end(), rest.begin(), rest.end());
    EXPECT_EQ(std::adjacent_find(received.begin(), received.end(), std::greater_equal<>()),
              received.end());
    EXPECT_EQ(received.size() + scene.Drain("other").size() + scene.Dropped(DropReason::kExpired) +
                  scene.Dropped(DropReason::kQueueFull) + scene.Dropped(DropReason::kLargestQueue),
              static_cast<size_t>(scene.published()));
    scene.node().Crash();
    EXPECT_EQ(scene.Used(), 0U);
  }
}

}  // namespace
}  // namespace skein::shard::queues

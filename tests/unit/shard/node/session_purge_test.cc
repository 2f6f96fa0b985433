// Ending the sessions of clients that have been offline for long.
#include "broker/shard/node/session_purge.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/shard/queue_scene.h"

namespace skein::shard {
namespace {

constexpr TimeMs kLongMs = 20'000;

SessionPurge::Order OfflineForLong(bool dry_run = false) {
  SessionPurge::Order order{.dry_run = dry_run};
  order.query.offline_for = kLongMs;
  return order;
}

SessionPurge::Result Purge(QueueScene* scene, const SessionPurge::Order& order) {
  SessionPurge::Result all;
  for (ShardId shard = 0; shard < scene->node().shards(); ++shard) {
    SessionPurge purge(order);
    while (purge.Step(&scene->node().core(shard)) != inspect::Question::Left::kNothing)
      scene->node().Settle();
    all.Merge(purge.result());
  }
  return all;
}

bool HasSession(QueueScene* scene, const std::string& id) {
  return scene->node().session(scene->IdOf(id)) != nullptr;
}

TEST(SessionPurgeTest, OnlyClientsThatStayedOfflineGoAndTheirTopicsFlowAgain) {
  NodeOptions options;
  options.shards = 2;
  options.queue_rules = {{"backend", "", 3, 0, QueueDrop::kDefault, WhenFull::kRefuse}};
  QueueScene scene(options);
  scene.Away({"gone", "t", 1, "backend"});
  scene.Away({"back", "u"});
  scene.Away({"visited", "u"});
  scene.Listen({"connected", "t"});
  EXPECT_EQ(scene.Publish({"t", 4}).size(), 3U);
  scene.node().Advance(kLongMs);
  EXPECT_EQ(Purge(&scene, OfflineForLong(/*dry_run=*/true)).sessions, 3U);
  scene.Drain("back");
  scene.Drain("visited");
  scene.Leave("visited");

  const SessionPurge::Result result = Purge(&scene, OfflineForLong());
  EXPECT_EQ(result.sessions, 1U);
  EXPECT_EQ(result.messages, 3U);
  EXPECT_EQ(result.covered.size(), scene.node().core().state().env.options.partitions);
  EXPECT_EQ(scene.Publish({"t", 4}).size(), 4U);
  scene.node().Crash();
  EXPECT_FALSE(HasSession(&scene, "gone"));
  for (const char* id : {"back", "visited", "connected"})
    EXPECT_TRUE(HasSession(&scene, id)) << id;
}

TEST(SessionPurgeTest, TheOfflineTimeSurvivesARestartAndAMove) {
  NodeOptions options;
  options.nodes = 3;
  options.copies = 2;
  QueueScene scene(options);
  scene.Away({"gone", "t", 2});
  scene.Listen({"cut off", "t", 2});
  scene.node().Advance(kLongMs);
  scene.node().Crash();
  scene.node().Give(scene.session("gone").key.partition, 1);
  scene.node().Settle();
  EXPECT_EQ(Purge(&scene, OfflineForLong()).sessions, 1U);
  EXPECT_FALSE(HasSession(&scene, "gone"));
  EXPECT_TRUE(HasSession(&scene, "cut off")) << "it was connected until the crash";
}

TEST(SessionPurgeTest, NothingGoesWhileClocksAreInDispute) {
  QueueScene scene({});
  scene.Away({"gone", "t"});
  scene.node().Advance(kLongMs);
  scene.node().core().state().env.trusts_clock = false;
  EXPECT_EQ(Purge(&scene, OfflineForLong()).sessions, 0U);
}

}  // namespace
}  // namespace skein::shard

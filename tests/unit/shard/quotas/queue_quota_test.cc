// What a queue may hold, and which one gives way at the node's quota.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr uint64_t kSmallQuota = 400'000;  // about 380 messages

NodeOptions WithQuota(ShardId shards) {
  NodeOptions options;
  options.shards = shards;
  options.limits.max_total_queued_bytes = kSmallQuota;
  options.limits.when_node_full = WhenFull::kDrop;
  return options;
}

int CountOf(const std::vector<int>& numbers) {
  return static_cast<int>(numbers.size());
}

TEST(QueueDefaultsTest, ADurableQueueHasNoBoundOfItsOwn) {
  QueueScene scene({});
  scene.Away({"d", "t", 0, "user"});
  scene.Publish({"t", 10'100, 0, {}, 8});
  EXPECT_EQ(scene.session("d").stored.messages, 10'100U);
  scene.Publish({"t", 5, 0, {}, 15'000'000});
  EXPECT_EQ(scene.session("d").stored.messages, 10'105U);
  EXPECT_THAT(scene.warnings(), IsEmpty());
}

TEST(QueueDefaultsTest, ATransientSubscriberGetsEverythingOrLosesItsConnection) {
  NodeOptions options;
  options.limits.max_session_memory = 50'000;
  QueueScene scene(options);
  scene.Listen({"s", "t", 0, "", false});
  scene.Publish({"t", 45});
  EXPECT_EQ(scene.Drain("s"), Numbers(1, 45));
  EXPECT_EQ(CountOf(scene.Publish({"t", 48})), 48);
  EXPECT_FALSE(scene.Connected("s"));
  EXPECT_THAT(scene.warnings(),
              ElementsAre(AllOf(HasSubstr("queue.dropped client_id=" + scene.IdOf("s")),
                                HasSubstr("limit=max_session_memory"))));
}

TEST(QueueQuotaTest, OneSessionMayUseTheQuotaOfAllShards) {
  QueueScene scene(WithQuota(4));
  scene.Away({"d", "t", 3, "user"});
  scene.Publish({"t", 340});
  EXPECT_EQ(scene.Drain("d"), Numbers(1, 340));
}

TEST(QueueQuotaTest, AForgottenSubscriberLosesItsNewestAndNobodyElseAnything) {
  QueueScene scene(WithQuota(2));
  scene.Away({"forgotten", "#", 0});
  scene.Away({"near", "near", 0});
  scene.Away({"far", "far", 1});
  EXPECT_EQ(CountOf(scene.Publish({"other", 1'000})), 1'000);
  const std::vector<int> near = scene.Publish({"near", 60, 1});
  const std::vector<int> far = scene.Publish({"far", 60, 0});
  EXPECT_EQ(CountOf(near) + CountOf(far), 120);
  EXPECT_LE(scene.Used(), kSmallQuota);
  EXPECT_GE(scene.Used(), kSmallQuota * 9 / 10);
  const uint64_t dropped = scene.session("forgotten").notes().dropped;
  EXPECT_EQ(scene.Dropped(DropReason::kLargestQueue), dropped);
  EXPECT_THAT(scene.warnings(),
              ElementsAre(AllOf(HasSubstr("queue.dropped client_id=" + scene.IdOf("forgotten")),
                                HasSubstr("limit=max_total_queued_bytes"))));
  scene.node().Crash();
  EXPECT_EQ(scene.Drain("near"), near);
  EXPECT_EQ(scene.Drain("far"), far);
  EXPECT_EQ(scene.Drain("forgotten"), Numbers(1, 1'120 - static_cast<int>(dropped)));
  EXPECT_EQ(scene.Used(), 0U);
}

TEST(QueueQuotaTest, ItLosesItsOldestIfThatIsTheRule) {
  NodeOptions options = WithQuota(2);
  options.limits.queue_drop = QueueDrop::kOldest;
  QueueScene scene(options);
  scene.Away({"long", "long", 0});
  scene.Away({"short", "short", 1});
  scene.Publish({"long", 1'000});
  const std::vector<int> all = scene.Publish({"short", 100});
  const int dropped = static_cast<int>(scene.Dropped(DropReason::kLargestQueue));
  EXPECT_LE(scene.Used(), kSmallQuota);
  EXPECT_EQ(scene.Drain("short"), all);
  EXPECT_EQ(scene.Drain("long"), Numbers(dropped + 1, 1'000));
}

TEST(QueueQuotaTest, AConnectedClientThatDoesNotAcknowledgeGivesWayToo) {
  QueueScene scene(WithQuota(1));
  scene.Listen({"stuck", "stuck"});
  scene.Away({"d", "d"});
  scene.Publish({"stuck", 500});
  const std::vector<int> all = scene.Publish({"d", 150});
  EXPECT_LE(scene.Used(), kSmallQuota);
  EXPECT_EQ(scene.Drain("d"), all);
  const int dropped = static_cast<int>(scene.Dropped(DropReason::kLargestQueue));
  EXPECT_EQ(scene.Drain("stuck"), Numbers(1, 500 - dropped));
}

TEST(QueueQuotaTest, ManySessionsOfOneUserDoNotPushOutAnothersBacklog) {
  QueueScene scene(WithQuota(4));
  scene.Away({"backend", "backend", 0, "backend"});
  for (int i = 0; i < 20; ++i)
    scene.Away({"device" + std::to_string(i), "all", static_cast<ShardId>(i % 4), "fleet"});
  const std::vector<int> all = scene.Publish({"backend", 140});
  EXPECT_EQ(CountOf(scene.Publish({"all", 100})), 100);
  EXPECT_LE(scene.Used(), kSmallQuota);
  EXPECT_EQ(scene.Drain("backend"), all);
  for (int i = 0; i < 20; ++i)
    EXPECT_GE(CountOf(scene.Drain("device" + std::to_string(i))), 9) << i;
}

TEST(QueueQuotaTest, AQueueThatGaveWayTakesMessagesAgainWhenThereIsRoom) {
  QueueScene scene(WithQuota(1));
  scene.Away({"a", "a"});
  scene.Away({"b", "b"});
  scene.Publish({"a", 300});
  scene.Publish({"b", 150});
  const int kept = static_cast<int>(scene.session("a").stored.messages);
  ASSERT_LT(kept, 300);
  scene.Drain("b");
  const std::vector<int> later = scene.Publish({"a", 100});
  std::vector<int> all = Numbers(1, kept);
  all.insert(all.end(), later.begin(), later.end());
  EXPECT_EQ(scene.Drain("a"), all);
}

TEST(QueueQuotaTest, TheNewestAreFoundAcrossALongGapAndAmongLargeMessages) {
  NodeOptions options;
  options.limits.max_total_queued_bytes = 8'000'000;
  options.limits.when_node_full = WhenFull::kDrop;
  QueueScene scene(options);
  scene.Away({"a", "a"});
  scene.Away({"b", "b"});
  scene.Publish({"a", 200, 0, {}, 10});
  scene.Publish({"a", 10, 0, {}, 700'000});
  scene.Publish({"a", 3'000, 0, 1, 10});
  scene.node().Advance(QuotaEnforcer::kSweepEveryMs);
  const std::vector<int> all = scene.Publish({"b", 6, 0, {}, 500'000});
  EXPECT_EQ(scene.Drain("b"), all);
  EXPECT_EQ(scene.Drain("a"), Numbers(1, 206));
}

TEST(QueueRulesTest, TheFirstRuleThatMatchesAppliesAndChangesWithAReload) {
  NodeOptions options;
  options.limits.max_queued_messages = 5;
  options.queue_rules = {{"ann", "", 2, 0, QueueDrop::kOldest}, {"", "dev*", 3}};
  QueueScene scene(options);
  scene.Away({"dev1", "t", 0, "ann"});
  scene.Away({"dev2", "t", 0, "bob"});
  scene.Away({"other", "t"});
  scene.Publish({"t", 10});
  scene.node().SetQueueRules({{"*", "", Limits::kAnyMessages}});
  scene.Publish({"t", 4});
  EXPECT_THAT(scene.Drain("dev1"), ElementsAre(9, 10, 11, 12, 13, 14));
  EXPECT_THAT(scene.Drain("dev2"), ElementsAre(1, 2, 3, 11, 12, 13, 14));
  EXPECT_EQ(scene.Drain("other"), Numbers(1, 5));
}

TEST(DropReportTest, AClientIsNamedOnceInAWhileAndEachMessageIsCounted) {
  NodeOptions options;
  options.limits.max_queued_messages = 1;
  QueueScene scene(options);
  scene.Away({"d", "t"});
  scene.Publish({"t", 10});
  scene.node().Advance(DropReport::kWarnEveryMs);
  scene.Publish({"t", 2});
  EXPECT_THAT(scene.warnings(), ElementsAre(HasSubstr("limit=max_queued_messages dropped=1 "),
                                            HasSubstr("limit=max_queued_messages dropped=10 ")));
  EXPECT_EQ(scene.session("d").notes().dropped, 11U);
  const auto& events = scene.node().core().state().diagnostics.events.events();
  EXPECT_EQ(std::count_if(events.begin(), events.end(),
                          [&](const ClientEvent& event) {
                            return event.kind == EventKind::kDropped &&
                                   event.client_id == scene.IdOf("d");
                          }),
            2);
}

}  // namespace
}  // namespace skein::shard::queues

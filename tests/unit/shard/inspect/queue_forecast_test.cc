// Which queues are announced as filling, and with what time left.
#include "broker/shard/inspect/queue_forecast.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "broker/shard/inspect/census.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::inspect {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Looks once a second, while `step` bytes come each `every` seconds.
void Grow(Trend* trend, TimeMs* now, uint64_t* amount, int seconds, uint64_t step, int every = 1) {
  for (int second = 1; second <= seconds; ++second)
    trend->Add(*now += 1'000, *amount += second % every == 0 ? step : 0);
}

TEST(TrendTest, ItHasARateAfterSecondsAndNoneSoonAfterItStops) {
  Trend trend;
  TimeMs now = 0;
  uint64_t amount = 1'000'000;
  Grow(&trend, &now, &amount, 100, 0);
  EXPECT_EQ(trend.PerSecond(now, 1'000'000), 0);
  Grow(&trend, &now, &amount, 3, 50);
  EXPECT_EQ(trend.PerSecond(now, 1'000'000), 50);
  Grow(&trend, &now, &amount, 11, 0);
  EXPECT_EQ(trend.PerSecond(now, 1'000'000), 0);
}

TEST(TrendTest, RareMessagesHaveARateBetweenThem) {
  Trend trend;
  TimeMs now = 0;
  uint64_t amount = 0;
  Grow(&trend, &now, &amount, (3 * 900) + 800, 1'800, 900);
  EXPECT_EQ(trend.PerSecond(now, 1'000'000), 2);
  Grow(&trend, &now, &amount, 1'100, 0);
  EXPECT_EQ(trend.PerSecond(now, 1'000'000), 0);
}

TEST(TrendTest, ABurstCountsInFullOnlyIfItCanUseUpTheRoom) {
  Trend trend;
  TimeMs now = 0;
  uint64_t amount = 0;
  Grow(&trend, &now, &amount, 600, 1);
  Grow(&trend, &now, &amount, 10, 1'000);
  EXPECT_EQ(trend.PerSecond(now, 50'000), 1'000);
  EXPECT_LT(trend.PerSecond(now, 50'000'000), 20);
}

class ForecastTest : public testing::Test {
 protected:
  static constexpr uint64_t kQuota = 1'000'000;  // about 900 messages

  void Begin(QueueRules rules = {}, uint32_t user_percent = 100) {
    NodeOptions options;
    options.shards = 2;
    options.limits.max_total_queued_bytes = kQuota;
    options.limits.max_user_queued_percent = user_percent;
    options.queue_rules = std::move(rules);
    scene_.emplace(options);
  }
  static QueueRule Rule(const std::string& user, uint32_t messages, WhenFull when_full) {
    return {user, "", messages, 0, QueueDrop::kDefault, when_full};
  }
  // Each second has the bursts, and then a census.
  void Run(int seconds, const std::vector<Burst>& bursts = {}) {
    for (; seconds > 0; --seconds) {
      for (const Burst& burst : bursts)
        scene_->Publish(burst);
      scene_->node().Advance(1'000);
      CensusFigures sum;
      for (ShardId shard = 0; shard < scene_->node().shards(); ++shard) {
        Core& core = scene_->node().core(shard);
        Census census;
        while (!census.Step(core.state(), core.job_keepers())) {
        }
        sum.Merge(census.figures());
      }
      forecast_.Update(sum.fullest, scene_->node().now());
    }
  }
  std::vector<std::string> Named() const {
    std::vector<std::string> ids;
    for (const FillingQueue& queue : forecast_.filling())
      ids.push_back(queue.client_id);
    return ids;
  }
  const FillingQueue& First() const { return forecast_.filling().at(0); }

  std::optional<QueueScene> scene_;
  QueueForecast forecast_;
};

TEST_F(ForecastTest, TheTimeLeftAtTheQuotaComesTrue) {
  Begin();
  scene_->Away({"old", "t", 1, "backend"});
  scene_->Away({"small", "u", 0, "device"});
  const std::vector<Burst> traffic = {{"t", 20}, {"u", 2}};
  Run(5, traffic);
  ASSERT_THAT(Named(), ElementsAre(scene_->IdOf("old")));
  EXPECT_EQ(First().key, "limits.max_total_queued_bytes");
  EXPECT_THAT(First().Describe(scene_->node().now()),
              HasSubstr("offline for 5 seconds. If it will not return, run: skeinmqctl clients "
                        "delete " +
                        scene_->IdOf("old")));
  const auto left = static_cast<int>(First().seconds_left.value());
  Run(left - 2, traffic);
  EXPECT_FALSE(First().refusing);
  Run(4, traffic);
  ASSERT_THAT(Named(), ElementsAre(scene_->IdOf("old")));
  EXPECT_TRUE(First().refusing);
  EXPECT_EQ(First().room(), 0U);
  EXPECT_EQ(First().seconds_left, std::nullopt);
}

TEST_F(ForecastTest, AQueueThatDoesNotGrowIsNamedOnlyWhenLittleRoomIsLeft) {
  Begin();
  scene_->Away({"old", "t"});
  Run(5, {{"t", 80}});
  EXPECT_THAT(Named(), ElementsAre(scene_->IdOf("old")));
  Run(11);
  EXPECT_THAT(Named(), IsEmpty());
  Run(1, {{"t", 380}});
  Run(30);
  ASSERT_THAT(Named(), ElementsAre(scene_->IdOf("old")));
  EXPECT_EQ(First().seconds_left, std::nullopt);
}

TEST_F(ForecastTest, WhatARestartLoadsIsNoGrowth) {
  Begin();
  scene_->Away({"old", "t"});
  scene_->Publish({"t", 400});
  scene_->node().Crash();
  Run(20);
  EXPECT_THAT(Named(), IsEmpty());
  Run(3, {{"t", 10}});
  EXPECT_NEAR(static_cast<double>(First().seconds_left.value()), 45, 6);
}

TEST_F(ForecastTest, TheUserWhoHoldsMostIsNamedAndNotTheLargestQueue) {
  Begin();
  scene_->Away({"large", "l", 0, "backend"});
  for (int i = 0; i < 30; ++i)
    scene_->Away({"device" + std::to_string(i), "d", static_cast<ShardId>(i % 2), "fleet"});
  scene_->Publish({"l", 100});
  Run(4, {{"d", 4}});
  const std::vector<std::string> named = Named();
  EXPECT_THAT(named, testing::AllOf(testing::SizeIs(QueueForecast::kMostNamed),
                                    testing::Each(testing::StartsWith("device"))));
  Run(2, {{"d", 4}});
  EXPECT_EQ(Named(), named) << "or an alert would never fire";
}

TEST_F(ForecastTest, ABoundOfItsOwnIsAnnouncedUnlessTheSessionIsToDropThere) {
  Begin({Rule("strict", 50, WhenFull::kRefuse), Rule("sensor", 50, WhenFull::kDrop)});
  scene_->Away({"strict", "t", 0, "strict"});
  scene_->Away({"sensor", "t", 0, "sensor"});
  scene_->Away({"large", "l", 1, "backend"});
  scene_->Publish({"l", 700});
  Run(4, {{"t", 5}});
  ASSERT_THAT(Named(), ElementsAre(scene_->IdOf("strict"), scene_->IdOf("large")));
  EXPECT_EQ(First().key, "queue_rules[].max_queued_messages");
  EXPECT_EQ(First().room(), 30U);
  EXPECT_EQ(First().seconds_left, 6U);
  Run(6, {{"t", 5}});
  EXPECT_TRUE(First().refusing);
  const auto& events = scene_->node().core(0).state().diagnostics.events.events();
  EXPECT_THAT(events, testing::Contains(testing::AllOf(
                          testing::Field(&ClientEvent::kind, EventKind::kRefusing),
                          testing::Field(&ClientEvent::client_id, scene_->IdOf("strict")))));
}

TEST_F(ForecastTest, AUsersShareIsALimit) {
  Begin({}, /*user_percent=*/10);
  scene_->Away({"old", "t", 0, "backend"});
  Run(4, {{"t", 10}});
  EXPECT_EQ(First().key, "limits.max_user_queued_percent");
  EXPECT_NEAR(static_cast<double>(First().seconds_left.value()), 6, 1);
  Run(8, {{"t", 10}});
  EXPECT_TRUE(First().refusing);
  EXPECT_EQ(First().key, "limits.max_user_queued_percent");
}

TEST(FillingQueueTest, EachKindHasItsRemedyAndANameIsOnlyAnArgument) {
  const auto text = [](const char* id) {
    return FillingQueue{.client_id = id, .offline_since = 0}.Describe(3 * 86'400'000);
  };
  EXPECT_THAT(text("$queue/jobs"), testing::EndsWith("skeinmqctl queues show jobs"));
  EXPECT_THAT(text("$queue/jobs/dead"), testing::EndsWith("skeinmqctl queues dead jobs"));
  EXPECT_THAT(text("$connector/crm"), testing::EndsWith("skeinmqctl connectors show crm"));
  EXPECT_THAT(text("$connector/crm/dead"), testing::EndsWith("skeinmqctl connectors dead crm"));
  EXPECT_THAT(text("a/b"), HasSubstr("offline for 3 days"));
  EXPECT_THAT(text("$tenant/acme:o'ld"), testing::EndsWith(R"(delete '$tenant/acme:o'\''ld')"));
  EXPECT_THAT(text("--offline-for=1"), testing::EndsWith("delete -- '--offline-for=1'"));
}

}  // namespace
}  // namespace skein::shard::inspect

// Tenants whose messages wait in one queue, such as a back end's.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <random>
#include <set>

#include "broker/access/tenants/registry.h"
#include "tests/support/rounds.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::queues {
namespace {

class SharedQueue {
 public:
  explicit SharedQueue(NodeOptions options, uint64_t busy_quota = 0)
      : registry_(nullptr), scene_(WithTenants(std::move(options), busy_quota)) {}

  QueueScene& scene() { return scene_; }
  uint64_t Figure(const char* tenant, tenants::Figure figure) {
    Look();
    return registry_.Get(tenant)->figures()[figure];
  }
  void Look() {
    for (int looks = 0; looks < 3; ++looks)
      scene_.node().Advance(2 * TenantQueues::kLookEveryMs);
  }
  std::vector<int> Send(const std::string& tenant, int count, ShardId shard = 0) {
    return scene_.Publish({"tenants/" + tenant + "/up", count, shard});
  }
  // Both publish in turns. Returns the quiet tenant's numbers, which must all be acknowledged.
  std::vector<int> Flood(int rounds, int busy_a_round, ShardId shard = 0) {
    std::vector<int> quiet;
    for (int round = 0; round < rounds; ++round) {
      Send("busy", busy_a_round, shard);
      scene_.node().Advance(TenantQueues::kLookEveryMs);
      std::ranges::copy(Send("quiet", 1, shard), std::back_inserter(quiet));
    }
    EXPECT_EQ(std::ssize(quiet), rounds);
    return quiet;
  }
  // Returns how many messages the back end got.
  size_t ExpectToDrain(const std::vector<int>& quiet, const std::string& id = "backend") {
    Look();
    const std::vector<int> got = scene_.Drain(id);
    EXPECT_TRUE(std::ranges::is_sorted(got));
    EXPECT_TRUE(std::ranges::includes(got, quiet)) << testing::PrintToString(got);
    EXPECT_EQ(Figure("quiet", tenants::kDropped), 0U);
    EXPECT_EQ(Figure("quiet", tenants::kQueuedBytes) + Figure("busy", tenants::kQueuedBytes), 0U);
    return got.size();
  }

 private:
  NodeOptions WithTenants(NodeOptions options, uint64_t busy_quota) {
    registry_.Configure({.listed = {{"busy", {.name = "busy", .max_queued_bytes = busy_quota}},
                                    {"quiet", {.name = "quiet"}}}});
    options.complete = [this](ShardOptions* /*shard*/, Ports* ports) {
      ports->tenants = &registry_;
    };
    return options;
  }

  tenants::Registry registry_;
  QueueScene scene_;
};

NodeOptions Dropping(QueueDrop drop, ShardId shards = 1) {
  NodeOptions options;
  options.shards = shards;
  options.limits.queue_drop = drop;
  options.limits.when_node_full = WhenFull::kDrop;
  return options;
}

class SharedQueueTest : public testing::TestWithParam<QueueDrop> {};
INSTANTIATE_TEST_SUITE_P(Drop, SharedQueueTest,
                         testing::Values(QueueDrop::kNewest, QueueDrop::kOldest));

TEST_P(SharedQueueTest, ATenantMeetsItsOwnQuotaThere) {
  SharedQueue test(Dropping(GetParam(), 2), /*busy_quota=*/100'000);
  test.scene().Away({"backend", "tenants/+/up", 1, "backend"});
  const std::vector<int> quiet = test.Flood(40, 20);
  EXPECT_THAT(test.Figure("busy", tenants::kQueuedBytes),
              testing::AllOf(testing::Gt(80'000), testing::Le(100'000)));
  EXPECT_GT(test.Figure("quiet", tenants::kQueuedBytes), 40'000U);
  const uint64_t dropped = test.Figure("busy", tenants::kDropped);
  EXPECT_EQ(test.ExpectToDrain(quiet) + dropped, 40U * 21);
}

TEST_P(SharedQueueTest, AtTheNodesQuotaTheTenantWhoHoldsMostGivesWay) {
  NodeOptions options = Dropping(GetParam(), 2);
  options.limits.max_total_queued_bytes = 400'000;
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/+/up", 1, "backend"});
  const std::vector<int> quiet = test.Flood(100, 20);
  EXPECT_LE(test.scene().Used(), 400'000U);
  EXPECT_GT(test.ExpectToDrain(quiet), 300U);
}

TEST_P(SharedQueueTest, ABackEndWeighsNoMoreThanEachOfItsTenants) {
  NodeOptions options = Dropping(GetParam());
  options.limits.max_total_queued_bytes = 400'000;
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/+/up", 0, "backend"});
  test.scene().Away({"hog", "other", 0, "hog"});
  test.Send("busy", 110);
  test.Send("quiet", 110);
  test.scene().Publish({"other", 300});
  test.ExpectToDrain(Numbers(1, 220));
}

TEST_P(SharedQueueTest, AtTheQueuesOwnBoundTheLargestPortionGivesWay) {
  for (const bool connected : {false, true}) {
    NodeOptions options = Dropping(GetParam());
    options.limits.max_queued_messages = 100;
    SharedQueue test(options);
    test.scene().Listen({"backend", "tenants/+/up", 0, "backend"});
    if (!connected) test.scene().Leave("backend");
    const size_t got = test.ExpectToDrain(test.Flood(40, 20));
    EXPECT_THAT(got, testing::AllOf(testing::Ge(98), testing::Le(connected ? 110 : 100)));
  }
}

TEST_P(SharedQueueTest, AQueueOfOneTenantKeepsItsQueueDrop) {
  NodeOptions options = Dropping(GetParam());
  options.limits.max_queued_messages = 100;
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/+/up", 0, "backend"});
  test.Send("busy", 150);
  EXPECT_EQ(test.Figure("busy", tenants::kDropped), 50U);
  EXPECT_EQ(
      test.ExpectToDrain(GetParam() == QueueDrop::kNewest ? Numbers(1, 100) : Numbers(51, 150)),
      100U);
}

TEST_P(SharedQueueTest, ALoadedQueueIsCountedAnew) {
  NodeOptions options = Dropping(GetParam());
  options.limits.max_queued_messages = 3'000;  // more than a page of the trimmer
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/+/up", 0, "backend"});
  std::vector<int> quiet = test.Flood(30, 99);
  const uint64_t bytes = test.Figure("busy", tenants::kQueuedBytes);
  test.scene().node().Crash();
  EXPECT_EQ(test.Figure("busy", tenants::kQueuedBytes), bytes);
  std::ranges::copy(test.Flood(30, 10), std::back_inserter(quiet));
  EXPECT_LE(test.ExpectToDrain(quiet), 3'000U);
}

TEST_P(SharedQueueTest, AConnectorsQueueSparesTheQuietTenant) {
  NodeOptions options = Dropping(GetParam());
  options.limits.max_connector_queued_bytes = 200'000;
  SharedQueue test(options);
  test.scene().Away({"$connector/rule", "tenants/+/up"});
  EXPECT_LT(test.ExpectToDrain(test.Flood(40, 20), "$connector/rule"), 200U);
}

TEST(SharedRefusingQueueTest, OnlyTheTenantWhoFillsItIsRefused) {
  for (const uint64_t busy_quota : {0, 50'000}) {
    NodeOptions options;
    options.queue_rules = {
        {.user_name = "backend", .max_queued_messages = 200, .when_full = WhenFull::kRefuse}};
    SharedQueue test(options, busy_quota);
    test.scene().Away({"backend", "tenants/+/up", 0, "backend"});
    std::vector<int> acknowledged;
    for (int round = 0; round < 30; ++round) {
      std::ranges::copy(test.Send("busy", 10), std::back_inserter(acknowledged));
      std::ranges::copy(test.Flood(1, 0), std::back_inserter(acknowledged));
    }
    EXPECT_LT(acknowledged.size(), busy_quota == 0 ? 200U : 100U);
    EXPECT_EQ(test.ExpectToDrain(acknowledged), acknowledged.size());
  }
}

// By default, at the node's quota, at a tenant's quota and at a connector's bound.
TEST(SharedRefusingQueueTest, ARefusedTenantsMessageReachesNobody) {
  for (const std::string id : {"backend", "$connector/hook"}) {
    for (const uint64_t busy_quota : {0, 50'000}) {
      for (const ShardId shards : {1, 2}) {
        SCOPED_TRACE(testing::Message() << id << " " << busy_quota << " " << shards);
        NodeOptions options;
        options.shards = shards;
        options.limits.max_total_queued_bytes = options.limits.max_connector_queued_bytes = 300'000;
        SharedQueue test(options, busy_quota);
        test.scene().Away({id, "tenants/+/up", static_cast<ShardId>(shards - 1), "backend"});
        test.scene().Listen({"live", "tenants/+/up", 0, "", false});
        std::vector<int> acknowledged;
        for (int round = 0; round < 10; ++round) {
          std::ranges::copy(test.Send("busy", 50), std::back_inserter(acknowledged));
          test.Look();
        }
        EXPECT_LT(acknowledged.size(), 300U);
        std::ranges::copy(test.Flood(3, 5), std::back_inserter(acknowledged));
        EXPECT_EQ(test.scene().Drain("live"), acknowledged);
        EXPECT_EQ(test.ExpectToDrain(acknowledged, id), acknowledged.size());
        EXPECT_EQ(test.Send("busy", 3).size(), 3U);
      }
    }
  }
}

TEST(SharedRefusingQueueTest, AFullPortionDoesNotHoldUpAnOutbox) {
  NodeOptions options;
  options.nodes = 2;
  options.fixed = true;
  options.limits.hold_ms = 0;
  SharedQueue test(options, /*busy_quota=*/5'000);
  test.scene().Away({"backend", "tenants/+/up", 1, "backend"});
  std::vector<int> acknowledged = test.Flood(3, 0);
  test.scene().node().Kill(1);
  std::ranges::copy(test.Send("busy", 400), std::back_inserter(acknowledged));
  std::ranges::copy(test.Send("quiet", 1), std::back_inserter(acknowledged));
  ASSERT_EQ(acknowledged.size(), 404U);
  test.scene().node().Revive(1);
  for (int steps = 0; steps < 100; ++steps)
    test.scene().node().Advance(100);
  EXPECT_EQ(test.scene().session("backend").waiting_messages(), 404U);
}

TEST(SharedRefusingQueueTest, LargeMessagesDoNotJumpTheReserve) {
  NodeOptions options;
  options.queue_rules = {
      {.user_name = "backend", .max_queued_bytes = 1 << 20, .when_full = WhenFull::kRefuse}};
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/+/up", 0, "backend"});
  EXPECT_EQ(test.scene().Publish({"tenants/busy/up", 2, 0, {}, 700'000}), Numbers(1, 1));
  EXPECT_EQ(test.Send("quiet", 1), Numbers(3, 3));
}

TEST(SharedQueueGapsTest, CutsBesideAGapMakeNoNewOne) {
  NodeOptions options = Dropping(QueueDrop::kOldest);
  options.limits.max_queued_messages = 50;
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/+/up", 0, "backend"});
  test.Send("quiet", 1);
  test.Send("busy", 500);
  EXPECT_EQ(test.scene().session("backend").stored.holes, 1U);
  test.ExpectToDrain({1});
}

TEST(SharedRefusingQueueTest, SubscribersOfARefusedFilterKeepTheirRoute) {
  SharedQueue test({.shards = 2}, /*busy_quota=*/50'000);
  test.scene().Away({"backend", "tenants/+/up", 1, "backend"});
  for (const char* const id : {"first", "second"})
    test.scene().Listen({id, "tenants/busy/up", 1, "", false});
  for (int round = 0; round < 10; ++round) {
    test.Send("busy", 50);
    test.Look();
  }
  ASSERT_THAT(test.Send("busy", 1), testing::IsEmpty());
  test.scene().Drain("backend");
  test.Look();
  EXPECT_THAT(test.scene().node().CompareRoutes(), testing::IsEmpty());
}

TEST(SharedRefusingQueueTest, AQueueOfOneTenantTakesItsWholeBound) {
  NodeOptions options;
  options.queue_rules = {
      {.user_name = "backend", .max_queued_messages = 200, .when_full = WhenFull::kRefuse}};
  SharedQueue test(options);
  test.scene().Away({"backend", "tenants/busy/up", 0, "backend"});
  EXPECT_EQ(test.Send("busy", 210), Numbers(1, 200));
}

// The back end comes and goes, and the node crashes. A QoS 1 message may arrive twice then.
TEST_P(SharedQueueTest, TheQuietTenantLosesNothingWhateverHappens) {
  for (uint32_t seed = 0; seed < test::Steps(30); ++seed) {
    std::mt19937 random(seed);
    const auto draw = [&random](int range) { return static_cast<int>(random() % range); };
    NodeOptions options = Dropping(GetParam(), 2);
    options.limits.queue_page_messages = 8;
    if (seed % 3 == 1) options.limits.max_queued_messages = 150;
    if (seed % 3 == 2) options.limits.max_total_queued_bytes = 200'000;
    SharedQueue test(options, seed % 3 == 0 ? 100'000 : 0);
    test.scene().Away({"backend", "tenants/+/up", 1, "backend"});
    std::set<int> owed;
    const auto drain = [&](int most) {
      for (const int number : test.scene().Drain("backend", most))
        owed.erase(number);
    };
    for (int step = 0; step < 50; ++step) {
      owed.insert(test.Flood(1, draw(40), static_cast<ShardId>(draw(2))).at(0));
      if (draw(6) == 0) drain(draw(30));
      if (draw(4) == 0 && test.scene().Connected("backend")) test.scene().Leave("backend");
      if (draw(15) == 0) test.scene().node().Crash();
    }
    drain(INT_MAX);
    EXPECT_THAT(owed, testing::IsEmpty()) << seed;
    EXPECT_EQ(test.Figure("busy", tenants::kQueuedBytes), 0U) << seed;
  }
}

}  // namespace
}  // namespace skein::shard::queues

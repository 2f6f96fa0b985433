// Tenants whose jobs fail in a declared queue that they share, and that refuses at its bounds.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "broker/access/tenants/registry.h"
#include "tests/unit/shard/groups/layouts.h"

namespace skein::shard::groups {
namespace {

class FullDeadLettersTest : public LayoutTest {
 protected:
  static constexpr const char* kLetters = "$queue/g/dead";

  NodeOptions Sharing(uint32_t max_messages, ShareStrategy strategy = ShareStrategy::kRoundRobin) {
    NodeOptions options = Declaring(
        Options(strategy),
        {.name = "g", .from = from_, .max_messages = max_messages, .when_full = WhenFull::kRefuse});
    options.complete = [this](ShardOptions* /*shard*/, Ports* ports) {
      tenants::Registry& registry = registries_.try_emplace(ports->routes, nullptr).first->second;
      registry.Configure({.listed = {{"busy", {.name = "busy", .max_queued_bytes = busy_quota_}},
                                     {"quiet", {.name = "quiet"}}}});
      ports->tenants = &registry;
    };
    return options;
  }
  void Hire(Crew* crew) const {
    (*crew)["worker"].rejects = true;
    crew->Join("worker", "$share/g/" + from_);
    crew->Run(500);
  }
  // Returns how many of the jobs are acknowledged.
  static size_t Send(Crew* crew, const std::string& below, int count) {
    const size_t before = crew->acknowledged().size();
    for (int i = 0; i < count; ++i) {
      crew->Publish(1, Qos::kAtLeastOnce, below);
      crew->Run(50);
    }
    return crew->acknowledged().size() - before;
  }
  static void ExpectOnlyBusyIsRefused(Crew* crew) {
    EXPECT_EQ(Send(crew, "tenants/busy/job", 3), 0U);
    EXPECT_EQ(Send(crew, "tenants/quiet/job", 3), 3U);
  }

  std::string from_ = "tenants/+/job/#";
  uint64_t busy_quota_ = 0;

 private:
  std::map<const void*, tenants::Registry> registries_;  // one for each node
};
INSTANTIATE_TEST_SUITE_P(Layouts, FullDeadLettersTest, testing::ValuesIn(kLayouts), NameOfLayout);

TEST_P(FullDeadLettersTest, AtTheBoundOnlyTheirTenantIsRefusedUntilTheyArePurged) {
  for (const ShareStrategy strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    Crew crew(Sharing(40, strategy));
    Hire(&crew);
    const size_t accepted = Send(&crew, "tenants/busy/job", 50);
    EXPECT_THAT(accepted, testing::AllOf(testing::Ge(30), testing::Le(34)));
    EXPECT_EQ(WaitingIn(&crew, kLetters), accepted);
    ExpectOnlyBusyIsRefused(&crew);
    crew.node().Crash();
    Hire(&crew);
    ExpectOnlyBusyIsRefused(&crew);
    PurgeQueue(&crew, kLetters);
    crew.Run(500);
    EXPECT_EQ(Send(&crew, "tenants/busy/job", 3), 3U);
    const bool has_routes = crew.node().shards() > 1;
    EXPECT_TRUE(!has_routes || crew.node().CompareRoutes().empty());
  }
}

TEST_P(FullDeadLettersTest, AtItsQuotaOnlyTheirTenantIsRefused) {
  busy_quota_ = 20'000;
  Crew crew(Sharing(0));
  crew.padding = 1'000;
  Hire(&crew);
  EXPECT_LT(Send(&crew, "tenants/busy/job", 40), 25U);
  ExpectOnlyBusyIsRefused(&crew);
}

TEST_P(FullDeadLettersTest, ABacklogThatFailsBeyondTheBoundRefusesNoOtherTenant) {
  Crew crew(Sharing(40));
  Hire(&crew);
  Send(&crew, "tenants/quiet/job", 4);
  Send(&crew, "tenants/busy/job", 20);
  crew.Leave("worker");
  Send(&crew, "tenants/busy/job", 28);
  Hire(&crew);
  ASSERT_GT(WaitingIn(&crew, kLetters), 40U);
  ExpectOnlyBusyIsRefused(&crew);
}

TEST_P(FullDeadLettersTest, ASubscriptionToTheSameFilterOutlastsTheRefusal) {
  Crew crew(Sharing(8));
  Hire(&crew);
  Send(&crew, "tenants/busy/job", 12);
  for (const char* const name : {"a", "b", "c", "d", "e", "f", "g", "h", "i"}) {
    crew[name].durable = false;
    crew.Join(name, "tenants/busy/job/#");
  }
  EXPECT_EQ(Send(&crew, "tenants/busy/job", 1), 0U);
  PurgeQueue(&crew, kLetters);
  crew.Run(500);
  EXPECT_EQ(Send(&crew, "tenants/busy/job", 1), 1U);
  EXPECT_EQ(crew.done().size(), 9U);
}

TEST_P(FullDeadLettersTest, AQueueOfOneTenantTakesItsWholeBound) {
  from_ = "tenants/busy/job/#";
  Crew crew(Sharing(20));
  Hire(&crew);
  EXPECT_EQ(Send(&crew, "tenants/busy/job", 30), 20U);
}

TEST_P(FullDeadLettersTest, LettersWithoutATenantStillCloseTheQueue) {
  from_ = "+/+/job/#";
  Crew crew(Sharing(20));
  Hire(&crew);
  Send(&crew, "tenants/quiet/job", 1);
  EXPECT_LE(Send(&crew, "plant/1/job", 30), 22U) << "the bound, and the jobs between two looks";
}

}  // namespace
}  // namespace skein::shard::groups

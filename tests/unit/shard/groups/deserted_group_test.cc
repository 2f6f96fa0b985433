// Members with QoS 0 get a stored group's new jobs once its workers have been offline for long.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "broker/routing/group_weight.h"
#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

class DesertedGroupTest : public LayoutTest {
 protected:
  static void JoinWithQos0(Crew* crew, const std::string& name, bool durable = false) {
    (*crew)[name].qos = Qos::kAtMostOnce;
    (*crew)[name].durable = durable;
    crew->Join(name);
  }
  static void PassMinutes(Crew* crew, TimeMs minutes) {
    crew->node().Advance(minutes * 60'000);
    crew->Run(200);
  }
  // Job 1 comes after nine minutes, and job 2 after ten.
  static void ExpectTenMinutesFromNow(Crew* crew) {
    PassMinutes(crew, 9);
    crew->Publish(1);
    PassMinutes(crew, 1);
    crew->Publish(1);
    EXPECT_EQ((*crew)["live"].done, Numbers(2, 2));
  }
};
INSTANTIATE_TEST_SUITE_P(Layouts, DesertedGroupTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

TEST_P(DesertedGroupTest, NewJobsGoToQos0AndTheBacklogWaitsForAWorker) {
  for (size_t strategy = 0; strategy < kShareStrategyNames.size(); ++strategy) {
    SCOPED_TRACE(kShareStrategyNames.at(strategy));
    Crew crew(Options(static_cast<ShareStrategy>(strategy)));
    crew.AllAway({"gone"});
    JoinWithQos0(&crew, "live", /*durable=*/strategy % 2 == 0);
    PassMinutes(&crew, 9);
    crew.Publish(5);
    PassMinutes(&crew, 1);
    crew.Publish(5);
    crew.Publish(5, Qos::kExactlyOnce);
    crew.Run(500);
    EXPECT_EQ(crew.Sorted(), Numbers(6, 15));
    crew.Connect("gone");
    crew.Publish(5);
    crew.Finish(20);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 20));
    EXPECT_EQ(crew["live"].done.size(), 10U);
  }
}

TEST_P(DesertedGroupTest, JobsAreStoredUntilMembersConnectWhichThenTakeTurns) {
  Crew crew(Options());
  crew.AllAway({"gone"});
  PassMinutes(&crew, 10);
  crew.Publish(8);
  JoinWithQos0(&crew, "a");
  JoinWithQos0(&crew, "b");
  crew.Publish(16);
  crew.Run(500);
  EXPECT_EQ(crew.Sorted(), Numbers(9, 24));
  EXPECT_EQ(crew["a"].done.size(), 8U);
  crew.Join("worker");
  crew.Finish(24);
  EXPECT_EQ(crew["worker"].done.size(), 8U);
}

TEST_P(DesertedGroupTest, EachWayOfAWorkerToLeaveBeginsTheTimeAnew) {
  for (const bool durable : {false, true}) {
    for (const std::string way : {"disconnect", "unsubscribe", "lower its QoS"}) {
      SCOPED_TRACE(way);
      Crew crew(Options());
      crew.AllAway({"gone"});
      JoinWithQos0(&crew, "live");
      PassMinutes(&crew, 20);
      crew["visitor"].durable = durable;
      crew.Join("visitor");
      if (way == "unsubscribe") crew.Unsubscribe("visitor");
      if (way == "lower its QoS") JoinWithQos0(&crew, "visitor", durable);
      crew.Leave("visitor");
      ExpectTenMinutesFromNow(&crew);
    }
  }
}

TEST_P(DesertedGroupTest, TheTimeOfflineCountsAcrossRestarts) {
  Crew crew(Options());
  crew.AllAway({"gone"});
  PassMinutes(&crew, 9);
  crew.node().Crash();
  JoinWithQos0(&crew, "live");
  crew.Publish(1);
  PassMinutes(&crew, 1);
  crew.Publish(1);
  crew.node().Crash();
  JoinWithQos0(&crew, "live");
  crew.Publish(1);
  EXPECT_EQ(crew.done(), Numbers(2, 3));
}

TEST_P(DesertedGroupTest, AWorkerThatWasConnectedAtACrashHasTheWholeTime) {
  Crew crew(Options());
  crew.Join("worker");
  PassMinutes(&crew, 20);
  crew.node().Crash();
  JoinWithQos0(&crew, "live");
  ExpectTenMinutesFromNow(&crew);
}

TEST_P(DesertedGroupTest, ADeclaredQueueIsNeverDeserted) {
  NodeOptions options = Options();
  options.queues = {{"g", "jobs/#"}};
  Crew crew(options);
  crew.AllAway({"gone"});
  JoinWithQos0(&crew, "live");
  PassMinutes(&crew, 20);
  crew.Publish(5);
  crew.Connect("gone");
  crew.Finish(5);
  EXPECT_TRUE(crew["live"].done.empty());
}

TEST_P(DesertedGroupTest, TheFullQueueOfAForgottenWorkerRefusesNoJobThatPassesIt) {
  NodeOptions options = Options();
  QueueRule& rule = options.queue_rules.emplace_back();
  rule.client_id = "gone*";
  rule.max_queued_messages = 1;
  rule.when_full = WhenFull::kRefuse;
  Crew crew(options);
  crew.AllAway({"gone"});
  crew.Publish(1);
  PassMinutes(&crew, 10);
  crew.Publish(1);
  EXPECT_FALSE(crew.acknowledged().contains(2));
  JoinWithQos0(&crew, "live");
  crew.Publish(4);
  EXPECT_EQ(crew.Sorted(), Numbers(3, 6));
}

class DesertedLayoutTest : public DesertedGroupTest {};

TEST_F(DesertedLayoutTest, ManyForgottenWorkersHideNoMember) {
  Crew crew({});
  std::vector<std::string> names(SharePicker::kMembersTried + 20);
  for (size_t i = 0; i < names.size(); ++i)
    names[i] = "gone" + std::to_string(i);
  crew.AllAway(names);
  JoinWithQos0(&crew, "live");
  ExpectTenMinutesFromNow(&crew);
}

TEST_F(DesertedLayoutTest, TheTimeOfflineCountsAcrossHandovers) {
  NodeOptions options;
  options.nodes = 3;
  Crew crew(options);
  crew.AllAway({"gone"});
  JoinWithQos0(&crew, "live");
  const session::PartitionId partition = crew.node().PartitionOf(crew["gone"].id);
  PassMinutes(&crew, 9);
  for (NodeNumber to = 1; to <= 2; ++to) {
    crew.node().Give(partition, to);
    crew.RunUntil([&] { return crew.node().OwnerOf(partition) == to; });
    crew.Publish(1);
    PassMinutes(&crew, 1);
    crew.Publish(1);
  }
  EXPECT_EQ(crew.done(), Numbers(2, 4));
}

TEST_F(DesertedLayoutTest, ATransientWorkerWhoseNodeFailsHasTheWholeTime) {
  NodeOptions options;
  options.nodes = 3;
  Crew crew(options);
  crew.AllAway({"gone"});
  crew["worker"].durable = false;
  crew.Join("worker");
  JoinWithQos0(&crew, "live");
  PassMinutes(&crew, 20);
  crew.node().Kill(crew["worker"].shard);
  crew.node().Revive(crew["worker"].shard);
  ExpectTenMinutesFromNow(&crew);
}

TEST_F(DesertedLayoutTest, TheMarkFitsTheWeightsThatOlderNodesAccept) {
  using routing::GroupWeight;
  const uint32_t weight = GroupWeight{.stored = true, .deserted = true}.Encode();
  EXPECT_LT(weight % GroupWeight::kHasFlags, 1U << 30U);
  EXPECT_TRUE(GroupWeight::Decode(weight).deserted);
  EXPECT_FALSE(GroupWeight::Decode(weight).lagging);
}

}  // namespace
}  // namespace skein::shard::groups

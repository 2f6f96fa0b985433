// What follows from the size of a StatefulSet: for offline nodes, and for a node that stops.
#include "cluster/coordinator/scale.h"

#include <string>

#include "cluster/coordinator/stop_plan.h"
#include "gmock/gmock.h"

namespace skein::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Partition n is on the pods n and n + 1.
ClusterState RingOfPods(shard::NodeNumber pods) {
  ClusterState state;
  for (shard::NodeNumber pod = 0; pod < pods; ++pod) {
    const auto next = static_cast<shard::NodeNumber>((pod + 1) % pods);
    state.nodes["mq-" + std::to_string(pod)] = {pod, "h:1", 1, 1, NodeStatus::kActive};
    state.rows.push_back({replication::Row{0, pod, {{pod, 1}}}.With({next, 1}), 1});
  }
  return state;
}

TEST(ScaleTest, OnlyPodsOfTheStatefulSetHaveAnOrdinal) {
  EXPECT_EQ(OrdinalOf("a-b-12", "a-b"), 12u);
  for (const char* node : {"mq", "mq-", "mq-01", "mq-+1", "mq-x-1", "other-1", "mq-99999999999"})
    EXPECT_EQ(OrdinalOf(node, "mq"), std::nullopt) << node;
  EXPECT_EQ(OrdinalOf("-1", ""), std::nullopt);
}

TEST(ScaleTest, ExcludesPodsOutsideItsOrdinalsUnlessItIsEmpty) {
  const Scale scale{"mq", 3, 5};
  EXPECT_TRUE(scale.Excludes("mq-4"));
  EXPECT_FALSE(scale.Excludes("mq-5"));
  EXPECT_FALSE(scale.Excludes("mq-7"));
  EXPECT_TRUE(scale.Excludes("mq-8"));
  EXPECT_FALSE(scale.Excludes("other-8"));
  EXPECT_FALSE((Scale{"mq", 0}.Excludes("mq-8")));
}

TEST(ScaleTest, GivesUpOfflinePodsThatHaveNotStartedSinceTheScaleWasRead) {
  constexpr TimeMs kNow = 1'000'000'000;
  ClusterState before = RingOfPods(5);
  for (const char* pod : {"mq-1", "mq-3", "mq-4"})
    before.nodes[pod].SetAway(kNow, "");
  ClusterState state = before;
  ++state.nodes["mq-4"].life;
  EXPECT_THAT(GiveUpScaledAway({"mq", 2}, before, &state), ElementsAre("mq-3"));
  EXPECT_TRUE(CopyPolicy().HasGivenUp(state.nodes["mq-3"], kNow));
  EXPECT_FALSE(CopyPolicy().HasGivenUp(state.nodes["mq-1"], kNow));
  EXPECT_THAT(GiveUpScaledAway({"mq", 2}, before, &state), IsEmpty());
}

TEST(ScaleTest, NamesTheNodesThatOfflinePartitionsNeed) {
  ClusterState state = RingOfPods(5);
  state.nodes["mq-4"].SetAway(1, "");
  EXPECT_EQ(FindNeededNodes(state, "mq"), NeededNodes());
  state.nodes["mq-3"].SetAway(1, "");
  EXPECT_EQ(FindNeededNodes(state, "mq"), (NeededNodes{{"mq-3", "mq-4"}, 1, 4}));
  EXPECT_EQ(FindNeededNodes(state, "").replicas, 0u);
}

class StopPlanTest : public ::testing::Test {
 protected:
  StopPlanTest() { view_.node.phase = NodePhase::kServing; }

  // Of mq-2, which gets SIGTERM at 0.
  StopPlan Plan(const absl::StatusOr<Scale>& scale) {
    StopPlan plan(options_, 0);
    plan.OnScale(scale, 0);
    return plan;
  }
  TimeMs EndOf(StopPlan plan) {
    TimeMs now = 0;
    while (!plan.Step(view_, now))
      now += 100;
    return now;
  }

  NullLogger log_;
  StopOptions options_{"mq-2", 30'000, 120'000, true, absl::OkStatus(), &log_};
  CoordinatorView view_{RingOfPods(3)};
};

TEST_F(StopPlanTest, ARestartEndsWithTheHandOverOrTheDrainTimeout) {
  EXPECT_EQ(Plan(Scale{"mq", 3}).intent(), Intent::kStop);
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 30'000);
  view_.node.handed_over = true;
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 0);
  StopPlan unanswered = Plan(absl::UnavailableError("no answer"));
  EXPECT_FALSE(unanswered.Step(view_, 1'000));  // it is asked once more
  unanswered.OnScale(absl::UnavailableError("no answer"), 1'000);
  EXPECT_TRUE(unanswered.Step(view_, 1'000));
}

TEST_F(StopPlanTest, AnOnlyCopyUsesTheGracePeriod) {
  view_.state.nodes["mq-0"].SetAway(1, "");
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 115'000);
  options_.grace_ms = 0;
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 30'000);
  options_.grace_ms = 20'000;
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 15'000);
}

TEST_F(StopPlanTest, TheLastMemberWaitsForAPeerButNodesThatStopTogetherDoNot) {
  view_.node.handed_over = true;  // there is no heir
  view_.state.nodes["mq-0"].SetAway(1, "");
  view_.state.nodes["mq-1"].status = NodeStatus::kStopping;
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 0);
  view_.state.nodes["mq-1"].SetAway(1, "");
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 115'000);
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 1, 2})), 0);
}

TEST_F(StopPlanTest, APodThatIsScaledAwayWaitsUntilItHasLeft) {
  view_.node.handed_over = true;
  StopPlan plan = Plan(absl::UnavailableError("no answer"));
  plan.OnScale(Scale{"mq", 2}, 0);
  EXPECT_EQ(plan.intent(), Intent::kLeave);
  EXPECT_EQ(EndOf(plan), 115'000);
  view_.node.phase = NodePhase::kEnded;
  EXPECT_EQ(EndOf(plan), 0);
  options_.may_leave = absl::FailedPreconditionError("its outbox is not empty");
  EXPECT_EQ(Plan(Scale{"mq", 2}).intent(), Intent::kStop);
}

TEST_F(StopPlanTest, ANodeThatWasToldToLeaveFinishesThat) {
  options_.reads_scale = false;
  options_.grace_ms = 0;
  view_.node.intent = Intent::kLeave;
  view_.node.handed_over = true;
  EXPECT_EQ(EndOf(StopPlan(options_, 0)), 30'000);
  view_.node.phase = NodePhase::kEnded;
  EXPECT_EQ(EndOf(StopPlan(options_, 0)), 0);
}

TEST_F(StopPlanTest, NobodyWaitsWhenAllStop) {
  StopPlan plan = Plan(Scale{"mq", 2});
  plan.OnScale(Scale{"mq", 0}, 10'000);
  EXPECT_EQ(EndOf(plan), 12'000);
  EXPECT_FALSE(plan.others_stay());
}

TEST_F(StopPlanTest, AnOnlyCopyWaitsForPodsThatHaveOutlivedTheirStatefulSet) {
  view_.state.nodes["mq-0"].SetAway(1, "");
  view_.node.has_heirs = true;
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 0})), 115'000);
}

TEST_F(StopPlanTest, ARefusalEndsTheDrainOnlyIfTheCoordinatorIsOfNoUse) {
  const absl::Status refused = absl::PermissionDeniedError("403");
  EXPECT_EQ(EndOf(Plan(refused)), 30'000);
  view_.node.store_silent_ms = 2'000;
  EXPECT_EQ(EndOf(Plan(refused)), 0);
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 30'000);
  view_.store_refuses = true;
  EXPECT_EQ(EndOf(Plan(Scale{"mq", 3})), 0);
}

}  // namespace
}  // namespace skein::cluster

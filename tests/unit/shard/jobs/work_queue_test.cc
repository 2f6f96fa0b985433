// A group's jobs go to whichever member has room, and stay stored until one has acknowledged them.
#include <gtest/gtest.h>

#include <climits>
#include <set>
#include <string>
#include <vector>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

using WorkQueueTest = LayoutTest;
INSTANTIATE_TEST_SUITE_P(Layouts, WorkQueueTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

// --- a member that has unsubscribed ---

TEST_P(WorkQueueTest, AMemberThatUnsubscribesKeepsOnlyItsWindowAndOnlyWhileConnected) {
  Crew crew(Options());
  JoinHung(&crew, "a");
  crew.Publish(10);
  crew.Publish(1'490);
  crew.Join("b");
  crew.Unsubscribe("a");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(11, 1'500));
  crew.Leave("a");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 1'500));
  EXPECT_EQ(crew.Queued(), 0U);
}

TEST_P(WorkQueueTest, TheJobsOfAMemberThatHasUnsubscribedOutliveACrash) {
  Crew crew(Options());
  JoinHung(&crew, "a");
  crew.Publish(50);
  crew.Unsubscribe("a");
  crew.node().Crash();
  EXPECT_TRUE(crew.node().session(crew["a"].id)->subscriptions.empty());
  crew.Publish(5);  // the group has no member
  crew.Join("b");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 50));
}

TEST_P(WorkQueueTest, NoJobIsLostWhenAllMembersStopCleanlyOneAfterTheOther) {
  Crew crew(Options());
  JoinHung(&crew, "a");
  crew.Publish(200);
  JoinHung(&crew, "b");
  for (const char* name : {"a", "b"}) {
    crew.Unsubscribe(name);
    crew.Leave(name);
    crew.Run(500);
  }
  crew.Join("c");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 200));
}

TEST_P(WorkQueueTest, AMemberThatSubscribesAgainStaysAMember) {
  Crew crew(Options());
  crew["a"].job_ms = 10;
  crew.Join("a");
  crew.Publish(30);
  crew.Unsubscribe("a");
  crew.Join("a");
  crew.Finish(30);
  crew.node().Crash();
  crew.Publish(1);
  crew.Connect("a");
  crew.Run(500);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 31));
}

TEST_P(WorkQueueTest, KeysStayInOrderWhenAMemberStopsCleanly) {
  for (const ShareStrategy strategy : kOrdered) {
    Crew crew(Options(strategy));
    JoinHung(&crew, "a");
    crew.Publish(100);
    crew.Join("b");
    crew.Unsubscribe("a");
    crew.Publish(20);
    crew.Run(100);
    crew.Leave("a");
    crew.Publish(20);
    crew.Run(1'000);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 140));
    EXPECT_TRUE(KeysInOrder(crew.done()));
  }
}

// --- a member that hangs or is slow ---

TEST_P(WorkQueueTest, AHungMemberKeepsOnlyItsWindowAndIsGivenNoMore) {
  for (const bool durable : {true, false}) {
    Crew crew(Options());
    JoinHung(&crew, "hung", durable);
    crew.Publish(10);
    crew.Publish(1'190, Qos::kExactlyOnce);
    crew["idle"].durable = durable;
    crew.Join("idle");
    crew.Run(1'000);
    EXPECT_EQ(crew.Sorted(), Numbers(11, 1'200));
    crew.Publish(100);
    EXPECT_EQ(crew.Sorted(), Numbers(11, 1'300)) << "no time has passed";
  }
}

TEST_P(WorkQueueTest, JobsBehindAHungMembersOwnMessagesMoveToo) {
  NodeOptions options = Options();
  options.limits.queue_page_messages = 8;
  Crew crew(options);
  JoinHung(&crew, "hung");
  crew.Join("hung", "own/#");
  crew.Publish(40, Qos::kAtLeastOnce, "own");
  crew.Publish(40);
  crew.Publish(5, Qos::kAtLeastOnce, "own");
  crew.Join("idle");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(41, 80));
  crew["hung"].appetite = INT_MAX;
  crew.Connect("hung");
  crew.Run(500);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 85));
}

TEST_P(WorkQueueTest, TenWorkersShareTheBacklogOfOne) {
  for (const bool durable : {true, false}) {
    Crew crew(Options());
    for (int i = 0; i < 10; ++i) {
      const std::string name = "w" + std::to_string(i);
      crew[name].job_ms = 10;
      crew[name].durable = durable;
      crew.Join(name);
      if (i == 0) crew.Publish(600);
    }
    crew.Run(600 * 10 / 5);  // of simulated time
    EXPECT_EQ(crew.Sorted(), Numbers(1, 600));
  }
}

TEST_P(WorkQueueTest, ASlowMemberKeepsItsJobsIfItIsAloneOrTheGroupIsOrdered) {
  for (const ShareStrategy strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    Crew crew(Options(strategy));
    crew["slow"].job_ms = 10;
    crew.Join("slow");
    crew.Publish(100);
    if (IsHash(strategy)) crew.Join("idle");
    crew.Finish(100);
    EXPECT_EQ(crew["slow"].done.size(), 100U);
    EXPECT_TRUE(KeysInOrder(crew.done()));
    EXPECT_EQ(crew.Moved(), 0U);
  }
}

// --- a member that is transient, or has QoS 0 ---

TEST_P(WorkQueueTest, TheJobsOfATransientMemberOutliveACrash) {
  for (const ShareStrategy strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    Crew crew(Options(strategy));
    crew.AllAway({"durable"});
    crew.Publish(20);
    crew["transient"].durable = false;
    crew["transient"].appetite = 5;
    crew.Join("transient");
    crew.Run(500);
    crew.Publish(20);
    ASSERT_EQ(crew.acknowledged().size(), 40U);
    crew.node().Crash();
    crew.Connect("durable");
    crew.Run(1'000);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 40));
    EXPECT_EQ(crew.Queued(), 0U);
  }
}

TEST_P(WorkQueueTest, JobsStayStoredOnTheirWayFromOneTransientMemberToTheNext) {
  Crew crew(Options());
  crew.AllAway({"durable"});
  JoinHung(&crew, "first", /*durable=*/false);
  crew.Publish(100);
  JoinHung(&crew, "second", /*durable=*/false);
  crew.Run(500);
  crew.Leave("first");
  crew.node().Crash();
  crew.Connect("durable");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 100));
}

TEST_P(WorkQueueTest, AGroupOfTransientMembersWaitsForNoDisk) {
  Crew crew(Options());
  JoinHung(&crew, "hung", /*durable=*/false);
  crew["idle"].durable = false;
  crew.Join("idle");
  crew.node().disk_runs = false;
  crew.Publish(100);
  crew.Run(1'000);
  EXPECT_EQ(crew.acknowledged().size(), 100U);
  EXPECT_EQ(crew.done().size(), 90U);
}

TEST_P(WorkQueueTest, AMemberWithQos0GetsNoStoredJob) {
  for (const ShareStrategy strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    Crew crew(Options(strategy));
    crew.AllAway({"worker"});
    crew.Publish(20);
    crew["look"].durable = false;
    crew["look"].qos = Qos::kAtMostOnce;
    crew.Join("look");
    crew.Publish(20);
    crew.Publish(1, Qos::kAtMostOnce);
    crew.Run(1'000);
    EXPECT_EQ(crew["look"].done, std::vector{41});
    EXPECT_EQ(crew.Moved(), 0U);
    crew.Connect("worker");
    crew.Publish(20);
    crew.Run(1'000);
    EXPECT_EQ(crew["worker"].done.size(), 60U);
  }
}

TEST_P(WorkQueueTest, AMemberGetsJobsOnceItHasRaisedItsQos) {
  Crew crew(Options());
  crew.AllAway({"worker"});
  crew.Publish(20);
  for (const Qos qos : {Qos::kAtMostOnce, Qos::kAtLeastOnce}) {
    EXPECT_TRUE(crew.done().empty());
    crew["look"].qos = qos;
    crew.Join("look");
    crew.Run(500);
  }
  EXPECT_EQ(crew.Sorted(), Numbers(1, 20));
}

// --- a declared queue ---

TEST_P(WorkQueueTest, ADeclaredQueueRefusesAtItsBoundBesideHungAndOfflineWorkers) {
  Crew crew(Declaring(
      Options(),
      {.name = "g", .from = "jobs/#", .max_messages = 50, .when_full = WhenFull::kRefuse}));
  crew.AllAway({"offline"});
  JoinHung(&crew, "hung");
  for (int i = 0; i < 300; ++i) {
    crew.Publish(1);
    crew.Run(20);
  }
  const std::set<int>& accepted = crew.acknowledged();
  EXPECT_GE(accepted.size(), 60U);
  EXPECT_LE(accepted.size(), 61U) << "the bound, the window and a job on its way";
  crew.Leave("hung");
  crew.Join("worker");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), std::vector(accepted.begin(), accepted.end()));
}

TEST_P(WorkQueueTest, TheOnlyWorkerOfADeclaredQueueGetsTheBacklogBeforeNewJobs) {
  Crew crew(Declaring(Options()));
  crew.Publish(100);
  crew["worker"].job_ms = 10;
  crew.Join("worker");
  for (int i = 0; i < 100; ++i) {
    crew.Publish(1);
    crew.Run(30);
  }
  crew.Finish(200);
  EXPECT_TRUE(KeysInOrder(crew.done()));
}

TEST_P(WorkQueueTest, JobsDoNotCircleBetweenSlowWorkers) {
  Crew crew(Declaring(Options()));
  crew.Publish(100);
  for (const std::string name : {"a", "b", "c"}) {
    crew[name].window = 1;
    crew[name].job_ms = 500;
    crew.Join(name);
    crew.Run(170);
  }
  crew.Finish(100);
  EXPECT_EQ(crew.Moved(), 100U);
}

TEST_P(WorkQueueTest, ADeclaredQueueDrainsWhileTheDiskIsFull) {
  for (const bool durable : {true, false}) {
    Crew crew(Declaring(Options()));
    crew["worker"].durable = durable;
    crew["worker"].job_ms = 10;
    crew.Publish(200);
    crew.Join("worker");
    for (ShardId shard = 0; shard < crew.node().shards(); ++shard)
      crew.node().SetFull(true, shard);
    crew.Run(5'000);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 200));
  }
}

TEST_P(WorkQueueTest, AJobThatIsTooLargeForTheWorkersHoldsUpNoOther) {
  Crew crew(Declaring(Options()));
  crew.padding = 500;
  crew.Publish(1);
  crew.padding = 0;
  crew["small"].largest = 200;
  crew["small"].job_ms = 20;
  crew.Join("small");
  crew.Run(500);
  for (int i = 0; i < 100; ++i) {
    crew.Publish(1);
    crew.Run(10);
  }
  crew.Run(3'000);
  EXPECT_EQ(crew.Sorted(), Numbers(2, 101));
  crew.padding = 500;
  crew.Publish(1);
  crew.Join("large");
  crew.Run(500);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 102));
}

TEST_P(WorkQueueTest, KeysOfADeclaredQueueStayInOrderWhileWorkersComeAndGo) {
  for (const bool durable : {true, false}) {
    Crew crew(Declaring(Options(ShareStrategy::kHashTopic)));
    for (const std::string name : {"a", "b", "c"}) {
      crew.Publish(40);
      crew[name].durable = durable;
      crew[name].appetite = name == "c" ? INT_MAX : 25;
      crew.Join(name);
      crew.Publish(40);
      crew.Run(500);
      if (name == "b") crew.Unsubscribe(name);
      crew.Leave(name);
      crew.Publish(name == "c" ? 0 : 10);
      crew.Run(500);
    }
    EXPECT_EQ(crew.Sorted(), Numbers(1, 260));
    EXPECT_TRUE(KeysInOrder(crew.done())) << durable;
  }
}

// --- the cluster ---

TEST(ClusterWorkQueueTest, ATransientMembersJobsAreNeitherRepeatedNorLostWhenPartitionsMove) {
  constexpr uint32_t kPartitions = 16;
  for (const uint32_t staying : {0, 4, 1}) {  // with 1, the member's node is left without any
    SCOPED_TRACE(staying);
    Crew crew({.nodes = 2, .copies = 2, .partitions = kPartitions});
    crew["transient"].durable = false;
    crew["transient"].job_ms = 20;
    crew.AllAway({"durable"});
    crew.Join("transient");
    crew.Publish(200);
    for (uint32_t partition = 0; partition < kPartitions; partition += 2) {
      if (partition != staying) crew.node().Give(partition, 1);
      crew.Run(100);
      EXPECT_EQ(crew.node().OwnerOf(partition), partition == staying ? 0 : 1);
    }
    EXPECT_EQ(crew.Connected(crew["transient"]), staying != 1);
    crew.node().Crash();
    crew.Connect("durable");
    crew.Finish(200);
    EXPECT_LE(crew.done().size(), staying == 1 ? 210U : 200U) << "a disconnect repeats the window";
  }
}

TEST(ClusterWorkQueueTest, ABacklogRestsWhileARouteLeadsToNoMember) {
  Crew crew({.nodes = 2});
  crew.AllAway({"offline"});
  crew.Publish(10);
  crew.node().core(0).state().env.ports.routes->Set("$share/g/jobs/#",
                                                    ClusterMap::ToRoute(ShardAddress(1, 0)), 2, 0);
  crew.Run(500);
  EXPECT_EQ(crew.Moved(), 0U);
  crew.Connect("offline");
  crew.Finish(10);
}

// The node's own quota cuts no queue while any cut is open.
TEST(TenantCutTest, ItEndsAtTheFirstJobOfADeclaredQueue) {
  Crew crew(Declaring({}));
  JoinHung(&crew, "a");
  crew.Publish(10);
  crew.node().disk_runs = false;
  crew["a"].durable = false;
  crew.Connect("a");  // its clean start ends the session
  auto& ended = crew.node().core().ended_sessions();
  ASSERT_EQ(ended.charged().size(), 1U);
  ASSERT_TRUE(ended.Cut(ended.charged().front().id, 0, LimitHit::kTenantQueuedBytes));
  crew.node().MakeDurable(0);
  crew.Run(100);
  ASSERT_FALSE(ended.charged().empty());
  EXPECT_EQ(ended.cutting(), 0U);
  crew.node().disk_runs = true;
  crew.Join("b");
  crew.Finish(10);
}

}  // namespace
}  // namespace skein::shard::groups

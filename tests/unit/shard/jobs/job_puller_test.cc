// A waiting job stays where it is stored until a worker with room asks for it.
#include <gtest/gtest.h>

#include <algorithm>
#include <climits>
#include <string>
#include <vector>

#include "broker/shard/groups/alarm.h"
#include "broker/shard/jobs/job_records.h"
#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

using PullTest = LayoutTest;
INSTANTIATE_TEST_SUITE_P(Layouts, PullTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

TEST_P(PullTest, TheQueueCountsAndPurgesEveryJobThatNoWorkerWasSent) {
  Crew crew(Declaring(Options()));
  for (int i = 0; i < 6; ++i) {
    const std::string name = "w" + std::to_string(i);
    crew[name].window = crew[name].appetite = 1;
    crew[name].durable = i % 2 == 0;
    crew.Join(name);
  }
  crew.Publish(150);
  crew.Run(300);
  EXPECT_EQ(WaitingIn(&crew), 138U);
  PurgeQueue(&crew);
  crew.Join("late");
  crew.Run(1'000);
  EXPECT_TRUE(crew["late"].done.empty());
}

TEST_P(PullTest, NoJobTravelsBesideBusyWorkers) {
  for (const bool declared : {true, false}) {
    Crew crew(declared ? Declaring(Options()) : Options());
    crew.AllAway({"offline"});
    crew.Publish(200);
    for (const char* name : {"a", "b", "c"})
      JoinHung(&crew, name);
    crew.Run(1'000);
    crew.node().on_mail = [](ShardId, ShardId, Mail* mail) {
      EXPECT_FALSE(std::holds_alternative<GroupOffer>(*mail));
      EXPECT_FALSE(std::holds_alternative<JobRequest>(*mail));
      return true;
    };
    crew.Run(6'000);
    EXPECT_EQ(crew.Moved(), 30U);
    EXPECT_EQ(WaitingIn(&crew, declared ? "$queue/g" : crew["offline"].id), 170U);
  }
}

TEST_P(PullTest, TheJobsOfAnEndedSessionArePulledToo) {
  Crew crew(Options());
  crew.AllAway({"ended"});
  crew.Publish(1'200);
  JoinHung(&crew, "hung");
  crew["ended"].durable = false;
  crew.Connect("ended");
  crew.Run(3'000);
  EXPECT_EQ(crew.Moved(), 10U);
  crew.Join("idle");
  crew.Run(500);
  EXPECT_EQ(crew.done().size(), 1'190U);
}

TEST_P(PullTest, NewJobsFollowTheBacklogAndThenGoDirectlyAgain) {
  Crew crew(Declaring(Options()));
  crew.Publish(100);
  for (const char* name : {"a", "b", "c"}) {
    crew[name].window = 1;
    crew[name].job_ms = 30;
    crew.Join(name);
  }
  for (int i = 0; i < 40; ++i) {
    crew.Publish(1);
    crew.Run(20);
  }
  ASSERT_GT(crew.done().size(), 50U);
  EXPECT_LE(crew.Sorted().back(), 100);
  crew.Finish(140);
  crew.Publish(3);
  crew.Finish(143);
  EXPECT_EQ(crew.Moved(), 140U);
}

TEST_P(PullTest, AJobThatReturnsGoesBeforeTheBacklog) {
  Crew crew(Declaring(Options()));
  for (int i = 0; i < 100; ++i)
    crew.Publish(1);
  JoinHung(&crew, "first", /*durable=*/false);
  crew.Run(200);
  crew.Leave("first");
  EXPECT_EQ(WaitingIn(&crew), 100U);
  crew.Join("second");
  crew.Finish(100);
  EXPECT_EQ(crew.done(), Numbers(1, 100));
  EXPECT_EQ(crew.Queued(), 0U);
}

TEST_P(PullTest, TheQueuesWindowBindsEveryStrategyButNoOtherSubscription) {
  for (const ShareStrategy strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    Crew crew(Declaring(Options(strategy), {.name = "g", .from = "jobs/#", .window = 3}));
    JoinHung(&crew, "a");
    crew.Join("a", "own/#");
    crew.Publish(4, Qos::kAtLeastOnce, "own");
    crew.Publish(20);
    crew.Run(500);
    EXPECT_EQ(crew["a"].packet_ids.size(), 7U);
  }
}

TEST_P(PullTest, AJobGoesToTheOnlyWorkerThatMayHaveItAndDoesNotCircle) {
  Crew crew(Declaring(Options()));
  crew.padding = 500;
  crew.Publish(40);
  crew["large"].window = 1;
  crew["large"].job_ms = 300;
  crew["small"].largest = 200;
  crew.Join("large");
  crew.Join("small");
  crew.Finish(40);
  EXPECT_LE(crew.Moved(), 80U);
}

TEST_P(PullTest, NoJobGetsBehindOneThatOnlyItsWorkerMayHave) {
  for (int first = 0; first < 2; ++first) {
    Crew crew(Declaring(Options()));
    // Both workers are on one shard. In at least one run, the queue is on another.
    for (int i = 0; i <= first + crew.node().shards(); ++i)
      crew[i == first ? "small" : i == first + crew.node().shards() ? "large" : std::to_string(i)];
    crew["small"].largest = 200;
    crew["small"].window = crew["large"].window = 1;
    crew["small"].job_ms = 10;
    JoinHung(&crew, "large");
    crew.Join("small");
    crew.padding = 500;
    crew.Publish(2);
    crew.Run(1'000);
    crew.padding = 0;
    crew.Publish(60);
    crew.Run(3'000);
    EXPECT_EQ(crew.Sorted(), Numbers(3, 62));
  }
}

TEST_P(PullTest, APurgeDuringAPurgeAlsoEndsTheNewerJobs) {
  Crew crew(Options(ShareStrategy::kHashTopic));  // so that the jobs stay with their worker
  JoinHung(&crew, "a", /*durable=*/true);
  for (const int jobs : {3'000, 100}) {
    crew.Publish(jobs);
    for (ShardId shard = 0; shard < crew.node().shards(); ++shard) {
      crew.node().core(shard).job_purges().Begin("$share/g/jobs/#");
      crew.node().core(shard).job_purges().Run();  // a page is on its way
    }
  }
  crew.Run(200);
  EXPECT_EQ(
      crew.Total([&](ShardId at) { return crew.node().Dropped(DropReason::kSessionEnded, at); }),
      3'100U - crew.deliveries.size());
}

// Without the declaration, the jobs wait with the worker, as those that an earlier release left.
TEST_P(PullTest, APurgeEndsTheWaitingJobsOfAnOrderedGroupAndNoOtherMessages) {
  for (const auto& [declared, durable] : {std::pair{true, true}, {true, false}, {false, true}}) {
    const NodeOptions options = Options(ShareStrategy::kHashTopic);
    Crew crew(declared ? Declaring(options) : options);
    JoinHung(&crew, "a", durable);
    crew.Join("a", "own/#");
    crew.Publish(1'500);
    crew.RunUntil([&crew] { return crew.deliveries.size() == 10; });
    crew.Publish(3, Qos::kAtLeastOnce, "own");
    crew.Publish(20);
    std::vector<int> kept;  // the running jobs
    for (const auto& [job, numbers] : crew.deliveries)
      kept.push_back(job);
    if (declared) PurgeQueue(&crew);
    for (ShardId shard = 0; shard < crew.node().shards(); ++shard)
      crew.node().core(shard).job_purges().Begin("$share/g/jobs/#");
    crew.Run(200);
    EXPECT_EQ(
        crew.Total([&](ShardId at) { return crew.node().Dropped(DropReason::kSessionEnded, at); }),
        1'510U);
    if (durable) crew.node().Crash();
    if (!durable) crew.Leave("a");
    crew["a"].appetite = INT_MAX;
    crew.Join("a");
    crew.Run(2'000);
    if (durable) kept.insert(kept.end(), {1'501, 1'502, 1'503});
    EXPECT_EQ(crew.Sorted(), kept);
  }
}

TEST_P(PullTest, ABacklogMovesBesideAWorkerThatNeverRunsDry) {
  Crew crew(Options());
  crew.AllAway({"offline"});
  crew.Publish(20);
  crew["busy"].job_ms = 10;
  crew.Join("busy", "own/#");
  crew.Publish(50, Qos::kAtLeastOnce, "own");
  crew.Join("busy");
  for (int i = 0; i < 600; ++i) {
    crew.Publish(1);
    crew.Run(10);
  }
  EXPECT_EQ(WaitingIn(&crew, crew["offline"].id), 0U);
}

TEST_P(PullTest, AJobThatExpiresInThePageThatWasReadAheadEndsOnce) {
  Crew crew(Declaring(Options()));
  crew.Publish(20);
  crew.properties = testing_support::PropertyBlock()
                        .FourByte(mqtt::PropertyId::kMessageExpiryInterval, 2)
                        .bytes();
  crew.Publish(10);
  crew.properties = {};
  crew.Publish(10);
  JoinHung(&crew, "hung");
  crew.Run(200);
  crew.RunUntil([&] { return WaitingIn(&crew) == 20; });
  crew.Join("idle");
  crew.Finish(20);
  EXPECT_EQ(crew.Total([&](ShardId at) { return crew.node().Dropped(DropReason::kExpired, at); }),
            10U);
}

// An ended session can answer a request with a dead letter, which no worker may have.
TEST(ClusterPullTest, AShardThatHasNoMemberForAnOfferWaitsBeforeItAsksAgain) {
  Crew crew(Declaring({.nodes = 2}));
  crew.Publish(20);
  if (crew.node().OwnerOf(crew.node().PartitionOf("$queue/g")) == crew["a"].shard)
    crew["a"] = crew["b"];
  int requests = 0;
  crew.node().on_mail = [&](ShardId, ShardId, Mail* mail) {
    if (auto* const offer = std::get_if<GroupOffer>(mail)) {
      for (GroupOffer::Entry& entry : offer->entries)
        entry.message = jobs::BuryWithSession(*entry.message);
    }
    return !std::holds_alternative<JobRequest>(*mail) || ++requests < 1'000;
  };
  crew.Join("a");
  crew.Run(1'000);
  EXPECT_GT(requests, 0);
  EXPECT_LE(requests, 1 + (1'000 / kPollMs));
  crew.node().on_mail = nullptr;
  crew.Run(2 * kPollMs);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 20));
}

TEST(ClusterPullTest, NoJobIsLostWithANoticeARequestOrABatch) {
  for (const size_t kind :
       {Mail(JobNotice()).index(), Mail(JobRequest()).index(), Mail(GroupOffer()).index()}) {
    Crew crew(Declaring({.nodes = 2}));
    crew.Publish(50);
    if (crew.node().OwnerOf(crew.node().PartitionOf("$queue/g")) == crew["a"].shard)
      crew["a"] = crew["b"];
    int seen = 0;
    crew.node().on_mail = [&](ShardId, ShardId, Mail* mail) {
      return mail->index() != kind || seen++ > 0;
    };
    crew.Join("a");
    crew.RunUntil([&] { return seen > 0; });
    crew.node().Part(0, 1);
    crew.node().Join(0, 1);
    crew.Run(500);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 50));
  }
}

}  // namespace
}  // namespace skein::shard::groups

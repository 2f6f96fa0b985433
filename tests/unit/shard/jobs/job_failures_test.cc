// A job of a declared queue is retried alone, and ends as a dead letter.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

using FailureTest = LayoutTest;
INSTANTIATE_TEST_SUITE_P(Layouts, FailureTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

constexpr const char* kDeadJobs = "$queue/g/dead";

DeclaredQueue QueueOfThreeDeliveries() {
  return {.name = "g", .from = "jobs/#", .max_deliveries = 3};
}

// One failure makes a job a suspect, which then waits for an idle worker.
DeclaredQueue IsolatingQueue() {
  return {.name = "g", .from = "jobs/#", .max_deliveries = 2, .ack_deadline_seconds = 3'600};
}

void RestartUntilDead(Crew* crew, size_t done, uint64_t dead) {
  crew->RunUntil([&] {
    if (!crew->Connected((*crew)["a"])) crew->Join("a");
    return crew->done().size() >= done && WaitingIn(crew, kDeadJobs) >= dead;
  });
}

void ReplayDeadJobs(Crew* crew, uint64_t most) {
  OwnerOfQueue(crew).dead_letter_replays().Begin(*crew->node().session(kDeadJobs), most);
  crew->Run(500);
}

TEST_P(FailureTest, OnlyThePoisonJobBecomesADeadLetter) {
  for (int variant = 0; variant < 6; ++variant) {
    SCOPED_TRACE(variant);
    const auto strategy = variant % 2 == 0 ? ShareStrategy::kRoundRobin : ShareStrategy::kHashTopic;
    Crew crew(Declaring(Options(strategy), QueueOfThreeDeliveries()));
    crew.poison = {4};
    crew["a"].durable = variant >= 2;
    crew.Publish(40, variant >= 4 ? Qos::kExactlyOnce : Qos::kAtLeastOnce);
    RestartUntilDead(&crew, 39, 1);
    EXPECT_EQ(crew.deliveries[4], (std::vector{1, 2, 3}));
    for (const int job : crew.done())
      EXPECT_LE(crew.deliveries[job].back(), 3) << job;
    EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 1U);
    EXPECT_TRUE(!IsHash(strategy) || KeysInOrder(crew.done()))
        << ::testing::PrintToString(crew.done());
  }
}

TEST_P(FailureTest, TheCountAndTheDeadLetterOutliveACrash) {
  for (const bool durable : {true, false}) {
    Crew crew(Declaring(Options(), QueueOfThreeDeliveries()));
    crew.poison = {1};
    crew["a"].durable = durable;
    crew.Publish(1);
    for (int i = 0; i < 4; ++i) {
      crew.Join("a");
      crew.Run(300);
      crew.node().Crash();
    }
    EXPECT_EQ(crew.deliveries[1], (std::vector{1, 2, 3}));
    EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 1U);
  }
}

TEST_P(FailureTest, AnErrorCodeMakesADeadLetterThatCanBeReplayed) {
  for (const Qos qos : {Qos::kAtLeastOnce, Qos::kExactlyOnce}) {
    Crew crew(Declaring(Options()));
    crew["a"].rejects = true;
    crew.Join("a");
    crew.Publish(30, qos);
    crew.Run(500);
    ASSERT_EQ(WaitingIn(&crew, kDeadJobs), 30U);
    ReplayDeadJobs(&crew, UINT64_MAX);
    EXPECT_EQ(crew.deliveries[1], (std::vector{1, 1})) << "a replay does not circle";
    crew["a"].rejects = false;
    ReplayDeadJobs(&crew, 10);
    EXPECT_EQ(crew.done().size(), 10U);
    ReplayDeadJobs(&crew, UINT64_MAX);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 30));
    EXPECT_EQ(crew.Queued(), 0U);
  }
}

// Returns the jobs in the order of their dead letters, whose sequences count from 1.
std::vector<int> BuryJobs(Crew* crew, int count) {
  (*crew)["a"].rejects = true;
  crew->Join("a");
  crew->Publish(count);
  crew->RunUntil([&] { return WaitingIn(crew, kDeadJobs) == static_cast<uint64_t>(count); });
  (*crew)["a"].rejects = false;
  bool busy = false;
  const auto peek = OwnerOfQueue(crew).desk().PeekQueue(kDeadJobs, 1'000, &busy);
  crew->Run(10);
  std::vector<int> jobs;
  for (const session::StoredDelivery& letter : peek->messages)
    jobs.push_back(std::stoi(std::string(letter.message->payload())));
  return jobs;
}

void ReplayDeadJob(Crew* crew, uint64_t sequence) {
  OwnerOfQueue(crew).dead_letter_replays().BeginOne(*crew->node().session(kDeadJobs), sequence);
}

TEST_P(FailureTest, OneDeadLetterIsReplayedAndTheOthersStay) {
  Crew crew(Declaring(Options()));
  const std::vector<int> letters = BuryJobs(&crew, 600);
  for (const uint64_t sequence : {400U, 1U, 400U, 600U, 601U}) {
    ReplayDeadJob(&crew, sequence);
    crew.Run(200);
  }
  EXPECT_EQ(crew.done(), (std::vector{letters[399], letters[0], letters[599]}));
  crew.node().Crash();
  crew.Join("a");
  EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 597U);
  ReplayDeadJob(&crew, 300);
  ReplayDeadJobs(&crew, UINT64_MAX);
  crew.Finish(600);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 600)) << "two replays at once move each letter once";
  EXPECT_EQ(crew.Queued(), 0U);
}

TEST_P(FailureTest, TheReplayOfOneDeadLetterWaitsForRoom) {
  Crew crew(Declaring(Options(), {.name = "g", .from = "jobs/#", .max_messages = 5}));
  const std::vector<int> letters = BuryJobs(&crew, 4);
  crew.Unsubscribe("a");
  crew.Publish(5);
  ReplayDeadJob(&crew, 3);
  crew.Run(500);
  EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 4U);
  crew.Join("b");
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), (std::vector{letters[2], 5, 6, 7, 8, 9}));
  EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 3U);
}

TEST_P(FailureTest, WithoutDeadLettersAnErrorCodeIsACountedDrop) {
  Crew crew(Options());
  crew["a"].rejects = true;
  crew.Join("a");
  crew.Publish(5);
  EXPECT_EQ(crew.Total([&](ShardId at) { return crew.node().Dropped(DropReason::kRejected, at); }),
            5U);
  EXPECT_EQ(crew.node().session(kDeadJobs), nullptr);
}

TEST_P(FailureTest, DeadLettersObeyWhenFull) {
  for (const auto when_full : {WhenFull::kDrop, WhenFull::kRefuse}) {
    Crew crew(Declaring(
        Options(), {.name = "g", .from = "jobs/#", .max_messages = 5, .when_full = when_full}));
    crew["a"].rejects = true;
    crew.Join("a");
    for (int i = 0; i < 20; ++i) {
      crew.Publish(1);
      crew.Run(20);
    }
    const uint64_t dropped =
        crew.Total([&](ShardId at) { return crew.node().Dropped(DropReason::kQueueFull, at); });
    EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 5U);
    EXPECT_EQ(dropped, when_full == WhenFull::kDrop ? 15U : 0U);
    EXPECT_EQ(crew.acknowledged().size(), 5 + dropped);
    PurgeQueue(&crew, kDeadJobs);
    crew.Publish(1);
    EXPECT_TRUE(crew.acknowledged().contains(21));
  }
}

TEST_P(FailureTest, TheDeadlineClosesOnlyTheWorkerThatIsLate) {
  Crew crew(Declaring(Options(),
                      {.name = "g", .from = "jobs/#", .ack_deadline_seconds = 2, .window = 1}));
  JoinHung(&crew, "hung");
  crew.Publish(1);
  crew["slow"].job_ms = 1'500;
  crew.Join("slow");
  crew.Publish(4);
  crew.Run(1'900);
  EXPECT_TRUE(crew.Connected(crew["hung"]));
  crew.Run(600);
  EXPECT_FALSE(crew.Connected(crew["hung"]));
  crew.Finish(5);
  EXPECT_EQ(crew.deliveries[1], (std::vector{1, 2}));
}

TEST_P(FailureTest, APublisherCannotSetTheLabels) {
  Crew crew(Declaring(Options(), QueueOfThreeDeliveries()));
  crew.properties = testing_support::PropertyBlock()
                        .User("skeinmq-delivery", "9")
                        .User("skeinmq-dead-letter", "x")
                        .bytes();
  crew.Publish(1);
  crew.Join("a");
  crew.Finish(1);
  EXPECT_EQ(crew.deliveries[1], std::vector{1});
}

TEST_P(FailureTest, ASentQos2JobReachesNoSecondWorker) {
  for (const bool durable : {true, false}) {
    Crew crew(Declaring(Options()));
    JoinHung(&crew, "a", durable);
    crew.Publish(1, Qos::kExactlyOnce);
    crew.Join("b");
    crew.Leave("a");
    crew.Run(2'000);
    EXPECT_TRUE(crew.done().empty());
    EXPECT_EQ(WaitingIn(&crew, durable ? crew["a"].id : kDeadJobs), 1U);
    crew["a"].durable = false;
    crew.Connect("a");  // its clean start ends the session
    crew.Run(500);
    EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 1U);
  }
}

// Jobs 1 to 3 never end, and each keeps one worker busy. Jobs 4 to 7 are suspects.
void MakeSuspectsBesideBusyWorkers(Crew* crew) {
  crew->endless = {1, 2, 3};
  for (const char* name : {"a", "b", "c"}) {
    crew->Join(name);
    crew->Publish(1);
    crew->Unsubscribe(name);
  }
  JoinHung(crew, "dies", /*durable=*/false);
  crew->Publish(4);
  crew->Run(300);
  for (const char* name : {"a", "b", "c"})
    crew->Join(name);
  crew->Leave("dies");
  crew->Run(1'000);
}

TEST_P(FailureTest, SuspectsWaitInTheQueueAndDoNotHoldItUp) {
  Crew crew(Declaring(Options(), IsolatingQueue()));
  MakeSuspectsBesideBusyWorkers(&crew);
  crew.Publish(100);
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(8, 107));
  EXPECT_EQ(WaitingIn(&crew), 4U);
  const uint64_t moved = crew.Moved();
  crew.Run(40'000);
  EXPECT_EQ(crew.Moved(), moved) << "suspects travel beside busy workers";
  crew.Join("idle");
  crew.Run(300);
  EXPECT_EQ(crew["idle"].done.size(), 4U);
  EXPECT_EQ(crew.Sorted(), Numbers(4, 107));
  EXPECT_EQ(WaitingIn(&crew), 0U);
}

TEST_P(FailureTest, ASuspectRunsAlthoughNoWorkerRunsDryAndOneHasHung) {
  for (const char* hung : {"a", "b", "c"}) {
    SCOPED_TRACE(hung);
    Crew crew(Declaring(Options(), IsolatingQueue()));
    crew.AllAway({"1", "2", "3", "4", "5", "6"});  // no offline worker may take a turn
    crew["dies"].window = 1;
    JoinHung(&crew, "dies", /*durable=*/false);
    crew.Publish(4'000);
    for (const char* name : {"a", "b", "c"}) {
      crew[name].job_ms = 50;
      crew.Join(name);
    }
    crew.Run(500);
    crew[hung].appetite = 0;
    crew.Leave("dies");
    crew.RunUntil([&] { return crew.deliveries[1].size() == 2; });
    EXPECT_GT(WaitingIn(&crew), 1'000U) << "the workers have run dry";
  }
}

TEST_P(FailureTest, AnotherWorkerIsHeldBackAtOnceWhenTheHeldOneLeaves) {
  for (const char* leaver : {"a", "b", "c"}) {
    SCOPED_TRACE(leaver);
    Crew crew(Declaring(Options(), IsolatingQueue()));
    crew["dies"].window = 1;
    JoinHung(&crew, "dies", /*durable=*/false);
    crew.Publish(2'000);
    for (const char* name : {"a", "b", "c"}) {
      crew[name].job_ms = 50;
      crew[name].durable = false;
      crew.Join(name);
    }
    crew.Run(500);
    crew.Leave("dies");
    crew.Run(200);  // the worker that is held back still has jobs
    crew.Unsubscribe(leaver);
    crew.Run(jobs::GroupBacklogs::kHoldBackMs / 2);
    EXPECT_EQ(crew.deliveries[1].size(), 2U);
    EXPECT_GT(WaitingIn(&crew), 1'000U) << "the workers have run dry";
  }
}

TEST_P(FailureTest, AnotherQueueDoesNotKeepTheOnlyWorkerFromASuspect) {
  NodeOptions options = Declaring(Options(), IsolatingQueue());
  options.queues.push_back({"h", "other/#"});
  Crew crew(options);
  crew["dies"].window = 1;
  JoinHung(&crew, "dies", /*durable=*/false);
  crew.Publish(1);
  crew.Publish(2'000, Qos::kAtLeastOnce, "other");
  crew["a"].job_ms = 50;
  crew.Join("a", "$share/h/other/#");
  crew.Run(500);
  crew.Join("a");
  crew.Leave("dies");
  crew.Publish(1);
  crew.Run(5'000);
  EXPECT_EQ(crew.deliveries[1], (std::vector{1, 2}));
}

TEST_P(FailureTest, AWorkerThatNeverRunsDryIsNotHeldBackForEver) {
  Crew crew(Declaring(Options(), IsolatingQueue()));
  MakeSuspectsBesideBusyWorkers(&crew);
  crew.Unsubscribe("b");
  crew.Unsubscribe("c");
  crew.Publish(100);
  crew.Run(jobs::GroupBacklogs::kHoldBackMs + 1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(8, 107));
}

TEST_P(FailureTest, ASecondReplayAddsToOneThatWaitsForRoom) {
  Crew crew(Declaring(Options(), {.name = "g", .from = "jobs/#", .max_messages = 5}));
  crew["a"].rejects = true;
  crew.Join("a");
  crew.Publish(4);
  crew.Unsubscribe("a");
  crew.Publish(5);
  ReplayDeadJobs(&crew, 2);
  ReplayDeadJobs(&crew, 1);
  crew.Join("b");
  crew.Run(1'000);
  EXPECT_EQ(WaitingIn(&crew, kDeadJobs), 1U);
}

TEST_P(FailureTest, TheDeadlineBindsAWorkerThatHasUnsubscribed) {
  Crew crew(Declaring(Options(), {.name = "g", .from = "jobs/#", .ack_deadline_seconds = 1}));
  JoinHung(&crew, "a", /*durable=*/false);
  crew.Publish(1);
  crew.Unsubscribe("a");
  crew.Run(1'500);
  EXPECT_EQ(WaitingIn(&crew), 1U);
}

TEST(PlannedMoveTest, ItIsNoFailedDelivery) {
  for (const bool relayed : {false, true}) {
    Crew crew(
        Declaring({.nodes = 3, .copies = 2}, {.name = "g", .from = "jobs/#", .max_deliveries = 1}));
    if (relayed) crew["a"].shard = 2;
    JoinHung(&crew, "a");
    crew.Publish(3);
    crew.node().Give(crew.node().PartitionOf(crew["a"].id), 1);
    crew.RunUntil([&] { return !crew.Connected(crew["a"]); });
    crew.Join("b");
    crew.Finish(3);
    EXPECT_EQ(crew.deliveries[1], (std::vector{1, 1}));
  }
}

}  // namespace
}  // namespace skein::shard::groups

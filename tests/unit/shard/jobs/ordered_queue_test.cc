// A declared queue with an ordered strategy keeps each key's order (docs/adr/0069).
#include <gtest/gtest.h>

#include <algorithm>
#include <climits>
#include <set>
#include <string>
#include <vector>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

class OrderedQueueTest : public LayoutTest {
 protected:
  static NodeOptions Ordered(const DeclaredQueue& queue = {"g", "jobs/#"}) {
    return Declaring(Options(ShareStrategy::kHashTopic), queue);
  }
};
INSTANTIATE_TEST_SUITE_P(Layouts, OrderedQueueTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

std::vector<int> FirstDone(const Crew& crew) {
  std::set<int> seen;
  std::vector<int> first;
  std::ranges::copy_if(crew.done(), std::back_inserter(first),
                       [&seen](int job) { return seen.insert(job).second; });
  return first;
}

// The jobs of different publishers enter the queue in the order of their numbers.
void PublishInTurn(Crew* crew, int count, Qos qos = Qos::kAtLeastOnce) {
  for (; count > 0; --count)
    crew->Publish(1, qos);
}

uint64_t UnsentIn(Crew* crew) {
  return crew->node().session("$queue/g")->unsent_messages();
}

std::vector<jobs::HoldUp> HoldUpsOf(Crew* crew) {
  return OwnerOfQueue(crew).ordered_queues().LanesOf("g")->HoldUps();
}

// Of 40 jobs, the first stays with the offline worker "a".
void LeaveQos2JobAndUnsubscribe(Crew* crew) {
  crew->Publish(1, Qos::kExactlyOnce);
  PublishInTurn(crew, 39);
  (*crew)["a"].window = 1;
  JoinHung(crew, "a");
  crew->Run(200);
  crew->Unsubscribe("a");
  crew->Leave("a");
  crew->Run(1'000);
}

// The queue still has the eight jobs, and has to ask whether a worker has them.
void FinishQos2JobsUnheardAndCrash(Crew* crew) {
  crew->Publish(8, Qos::kExactlyOnce);
  crew->Run(200);
  crew->node().on_mail = [](ShardId, ShardId, Mail* mail) {
    const auto* const report = std::get_if<LaneReport>(mail);
    return report == nullptr || report->results.empty();
  };
  for (const char* name : {"a", "b", "c"})
    crew->Join(name);
  crew->Finish(8);
  crew->node().on_mail = nullptr;
  crew->node().Crash();
}

TEST_P(OrderedQueueTest, NewWorkersTakeTheirShareOfTheBacklog) {
  Crew crew(Ordered());
  crew.one_topic_a_key = false;
  crew.Publish(400);
  for (const char* name : {"a", "b", "c", "d"}) {
    crew[name].job_ms = 10;
    crew.Join(name);
    crew.Run(20);
  }
  crew.Finish(400);
  for (const char* name : {"a", "b", "c", "d"})
    EXPECT_GT(crew[name].done.size(), 60U) << name;
  EXPECT_EQ(crew.Sorted(), Numbers(1, 400));
  EXPECT_EQ(crew.Queued(), 0U);
}

TEST_P(OrderedQueueTest, NewJobsFollowTheBacklogWhenWorkersJoinAndLeave) {
  for (const ShareStrategy strategy : kOrdered) {
    Crew crew(Declaring(Options(strategy)));
    crew.Publish(100);
    for (const std::string name : {"a", "b", "c", "d"}) {
      crew[name].job_ms = 20;
      crew[name].durable = name != "b";
      crew.Join(name);
      crew.Publish(20);
      crew.Run(100);
    }
    crew.Leave("a");
    crew.Unsubscribe("b");
    crew.Publish(20);
    crew.Finish(200);
    EXPECT_TRUE(KeysInOrder(FirstDone(crew)));
  }
}

TEST_P(OrderedQueueTest, AKeyStaysWithAWorkerThatHasNotFinishedItsJob) {
  for (const bool durable : {true, false}) {
    Crew crew(Ordered());
    PublishInTurn(&crew, 40);
    JoinHung(&crew, "a", durable);
    crew.Run(200);
    crew.Unsubscribe("a");
    crew.Join("b");
    crew.Run(3'000);
    EXPECT_TRUE(crew.done().empty());
    ASSERT_EQ(HoldUpsOf(&crew).size(), 1U);
    EXPECT_EQ(HoldUpsOf(&crew)[0].cause, jobs::HoldUp::Cause::kUnfinished);
    EXPECT_EQ(HoldUpsOf(&crew)[0].worker, crew["a"].id);
    crew.Leave("a");
    crew.Finish(40);
    EXPECT_TRUE(KeysInOrder(crew.done()));
  }
}

TEST_P(OrderedQueueTest, ARetriedJobRunsBeforeItsKeysLaterJobsAndOnlyItCountsAFailure) {
  Crew crew(Ordered());
  PublishInTurn(&crew, 40);
  JoinHung(&crew, "a");
  crew.Run(200);
  crew.Leave("a");
  crew.endless = {1};
  crew.Join("b");
  crew.Run(1'000);
  EXPECT_EQ(crew.done().size(), 30U);
  EXPECT_EQ(crew.deliveries[1], (std::vector{1, 2}));
  EXPECT_EQ(crew.deliveries[5], std::vector{1});
  EXPECT_EQ(crew.deliveries[6], (std::vector{1, 1}));
  ASSERT_EQ(HoldUpsOf(&crew).size(), 1U);
  EXPECT_EQ(HoldUpsOf(&crew)[0].cause, jobs::HoldUp::Cause::kRetry);
  EXPECT_EQ(HoldUpsOf(&crew)[0].job->payload(), "1");
}

TEST_P(OrderedQueueTest, TheCountOfFailuresOutlivesACrash) {
  Crew crew(Ordered({.name = "g", .from = "jobs/#", .max_deliveries = 3, .window = 1}));
  crew.poison = {1};
  crew.Publish(5);
  for (int i = 0; i < 4; ++i) {
    crew.Join("a");
    crew.Run(300);
    crew.node().Crash();
  }
  EXPECT_EQ(crew.deliveries[1], (std::vector{1, 2, 3}));
  EXPECT_EQ(WaitingIn(&crew, "$queue/g/dead"), 1U);
  EXPECT_EQ(crew.Sorted(), Numbers(2, 5));
}

TEST_P(OrderedQueueTest, ASentQos2JobWaitsForItsSessionAndHoldsItsKey) {
  for (const bool crash : {false, true}) {
    Crew crew(Ordered());
    PublishInTurn(&crew, 40, Qos::kExactlyOnce);
    crew["a"].window = 1;
    JoinHung(&crew, "a");
    crew.Run(200);
    crash ? crew.node().Crash() : crew.Leave("a");
    crew.Join("b");
    crew.Run(12'000);
    EXPECT_EQ(crew.done().size(), 30U) << crash;
    crew["a"].appetite = INT_MAX;
    crew.Connect("a");
    crew.Finish(40);
    EXPECT_EQ(crew["a"].done.at(0), 1);
    EXPECT_EQ(crew.Sorted(), Numbers(1, 40));
    EXPECT_TRUE(KeysInOrder(crew.done()));
  }
}

TEST_P(OrderedQueueTest, TheQos2JobOfAnUnsubscribedWorkerHoldsItsKeyThroughCrashes) {
  Crew crew(Ordered());
  LeaveQos2JobAndUnsubscribe(&crew);
  for (int crash = 0; crash < 2; ++crash) {
    crew.node().Crash();
    crew.Join("b");
    crew.Run(12'000);
    EXPECT_EQ(crew.done().size(), 30U);
  }
  crew["a"].appetite = INT_MAX;
  crew.Connect("a");
  crew.Finish(40);
  EXPECT_TRUE(KeysInOrder(crew.done()));
}

TEST_P(OrderedQueueTest, AQos2JobIsNotRepeatedIfTheQueueHasNotHeardOfItsMove) {
  Crew crew(Ordered());
  FinishQos2JobsUnheardAndCrash(&crew);
  crew.Join("d");
  crew.Run(3'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 8));
  EXPECT_EQ(crew.Queued(), 0U);
}

TEST_P(OrderedQueueTest, AJobThatIsTooLargeForOneWorkerGoesToAnotherInOrder) {
  Crew crew(Ordered());
  crew["small"].largest = 200;
  crew.Join("small");
  for (const size_t padding : {0, 500, 0}) {
    crew.padding = padding;
    crew.Publish(4);
  }
  crew.Run(1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 4));
  ASSERT_EQ(HoldUpsOf(&crew).size(), 1U);
  EXPECT_EQ(HoldUpsOf(&crew)[0].cause, jobs::HoldUp::Cause::kNoWorker);
  crew.Join("large");
  crew.Finish(12);
  EXPECT_TRUE(KeysInOrder(crew.done()));
}

TEST_P(OrderedQueueTest, TheBoundIsThatOfTheWholeQueueAndSparesRunningJobs) {
  Crew crew(Ordered({.name = "g",
                     .from = "jobs/#",
                     .max_messages = 20,
                     .queue_drop = QueueDrop::kOldest,
                     .window = 1}));
  JoinHung(&crew, "a");
  crew.Publish(1);
  crew.Run(200);
  PublishInTurn(&crew, 100);
  crew.Run(200);
  EXPECT_EQ(UnsentIn(&crew), 20U);
  crew.Leave("a");
  crew.Join("b");
  crew.Finish(21);
  std::vector<int> kept = Numbers(82, 101);
  kept.insert(kept.begin(), 1);
  EXPECT_EQ(crew.Sorted(), kept);
}

TEST_P(OrderedQueueTest, APurgeLeavesTheRunningJobs) {
  for (const Qos qos : {Qos::kAtLeastOnce, Qos::kExactlyOnce}) {
    Crew crew(Ordered({.name = "g", .from = "jobs/#", .window = 2}));
    PublishInTurn(&crew, 20, qos);
    JoinHung(&crew, "a");
    crew.Run(200);
    PurgeQueue(&crew);
    PurgeQueue(&crew);
    EXPECT_EQ(UnsentIn(&crew), 0U);
    crew.Publish(1, qos);
    crew.Leave("a");
    crew["a"].appetite = INT_MAX;
    crew.Connect("a");
    crew.Finish(3);
    EXPECT_EQ(crew.Sorted(), (std::vector{1, 2, 21}));
    EXPECT_EQ(crew.Queued(), 0U);
  }
}

TEST_P(OrderedQueueTest, BacklogsOfWorkersEnterTheQueueInOrderAndAboveItsBound) {
  Crew crew(Options(ShareStrategy::kHashTopic));
  JoinHung(&crew, "a");
  JoinHung(&crew, "b");
  crew.Publish(200);
  crew.Leave("b");
  crew.node().Redefine([](Definitions* all) {
    all->queues = {
        {.name = "g", .from = "jobs/#", .max_messages = 10, .when_full = WhenFull::kDrop}};
  });
  crew.Run(1'500);
  crew.Leave("a");
  crew.Run(1'500);
  crew.Publish(10);
  crew.Join("c");
  crew.Finish(210);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 210));
}

TEST_P(OrderedQueueTest, InheritedJobsRaiseTheBoundAlsoAfterARestart) {
  std::vector<DeclaredQueue> declared;
  NodeOptions options = Options(ShareStrategy::kHashTopic);
  options.complete = [&declared](ShardOptions* shard, Ports*) { shard->queues = declared; };
  Crew crew(options);
  crew.AllAway({"a"});
  crew.Publish(200);
  declared = {{.name = "g", .from = "jobs/#", .max_messages = 10, .when_full = WhenFull::kDrop}};
  crew.node().Redefine([&declared](Definitions* all) { all->queues = declared; });
  crew.Run(3'000);
  ASSERT_EQ(UnsentIn(&crew), 200U);
  crew.node().Crash();
  crew.Run(1'000);
  crew.Publish(10);
  crew.Join("b");
  crew.Finish(210);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 210));
  crew.Leave("b");
  crew.node().Crash();
  crew.Run(1'000);
  crew.Publish(20);
  EXPECT_EQ(UnsentIn(&crew), 10U);
}

TEST_P(OrderedQueueTest, ByDefaultItRefusesAtItsBound) {
  Crew crew(Ordered({.name = "g", .from = "jobs/#", .max_messages = 10}));
  crew.Run(1'000);
  for (int jobs = 0; jobs < 20; ++jobs) {
    crew.Publish(1);
    crew.Run(10);
  }
  EXPECT_EQ(UnsentIn(&crew), 10U);
  EXPECT_EQ(crew.node().Dropped(DropReason::kQueueFull), 0U);
}

TEST_P(OrderedQueueTest, ADeletedQueueGivesItsJobsToNobody) {
  Crew crew(Ordered({.name = "g", .from = "jobs/#", .window = 2}));
  JoinHung(&crew, "a");
  crew.Publish(20);
  crew.Run(200);
  crew.node().Redefine([](Definitions* all) { all->queues.clear(); });
  crew.Run(1'000);
  PurgeQueue(&crew);
  crew["a"].appetite = INT_MAX;
  crew.Join("b");
  crew.Run(15'000);
  EXPECT_EQ(crew.deliveries.size(), 2U);
  EXPECT_EQ(crew.node().session("$queue/g"), nullptr);
}

TEST_P(OrderedQueueTest, AQueueThatVanishesUnderItsWorkersGoesOnWhenItIsDeclaredAgain) {
  Crew crew(Ordered());
  crew.Publish(100);
  crew["a"].job_ms = 10;
  crew.Join("a");
  crew.Run(200);
  std::vector<DeclaredQueue> queues;
  const auto exchange = [&queues](Definitions* all) { all->queues.swap(queues); };
  crew.node().Redefine(exchange);
  crew.Run(15'000);
  EXPECT_LT(crew.done().size(), 100U);
  crew.node().Redefine(exchange);
  crew.Run(15'000);
  EXPECT_EQ(std::set<int>(crew.done().begin(), crew.done().end()).size(), 100U);
}

// --- the cluster ---

NodeOptions Replicated() {
  NodeOptions options{.nodes = 3, .copies = 3, .partitions = 12};
  options.shares.usual = ShareStrategy::kHashTopic;
  return Declaring(options);
}

TEST(OrderedClusterTest, AMoveOfTheQueueRepeatsNoJobAndGivesNoKeyToASecondWorker) {
  Crew crew(Replicated());
  const session::PartitionId partition = crew.node().PartitionOf("$queue/g");
  crew.Publish(120);
  for (const char* name : {"a", "b", "c"}) {
    crew[name].job_ms = 50;
    crew[name].durable = false;
    crew.Join(name);
    crew.Run(100);
    crew.node().Give(partition, static_cast<NodeNumber>((crew.node().OwnerOf(partition) + 1) % 3));
    crew.Publish(20);
  }
  crew.Finish(180);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 180));
  EXPECT_TRUE(KeysInOrder(crew.done()));
}

TEST(OrderedClusterTest, AQos2JobHoldsItsKeyWhileItsSessionMoves) {
  Crew crew(Replicated());
  PublishInTurn(&crew, 40, Qos::kExactlyOnce);
  crew["a"].window = 1;
  JoinHung(&crew, "a");
  crew.Run(200);
  crew.Leave("a");
  crew["b"].durable = false;
  crew.Join("b");
  const session::PartitionId partition = crew.node().PartitionOf(crew["a"].id);
  crew.node().Give(partition, static_cast<NodeNumber>((crew.node().OwnerOf(partition) + 1) % 3));
  crew.Run(12'000);
  EXPECT_EQ(crew.done().size(), 30U);
}

// No route names the partition of a session that has left the group.
TEST(OrderedClusterTest, TheQos2JobOfAnUnsubscribedWorkerHoldsItsKeyUntilItsSessionIsServed) {
  Crew crew(Replicated());
  Node& node = crew.node();
  LeaveQos2JobAndUnsubscribe(&crew);
  const NodeNumber lost = node.OwnerOf(node.PartitionOf(crew["a"].id));
  const auto heir = static_cast<NodeNumber>((lost + 1) % 3);
  for (session::PartitionId id = 0; id < 12; ++id) {
    if (id != node.PartitionOf(crew["a"].id)) node.Give(id, heir);
  }
  crew["b"].shard = heir;
  crew["b"].durable = false;
  crew.Join("b");
  crew.Finish(30);
  node.table_runs = false;
  node.Kill(lost);
  for (const NodeNumber each : {heir, static_cast<NodeNumber>((lost + 2) % 3)})
    node.SetMembers(each, {heir, static_cast<NodeNumber>((lost + 2) % 3)});
  crew.Run(3'000);
  node.table_runs = true;
  crew.Run(12'000);
  EXPECT_EQ(crew.done().size(), 30U);
}

TEST(OrderedClusterTest, AnAnswerAboutPurgedJobsRemovesNoNewJob) {
  NodeOptions options{.shards = 3};
  options.shares.usual = ShareStrategy::kHashTopic;
  Crew crew(Declaring(options));
  FinishQos2JobsUnheardAndCrash(&crew);
  HeldMail answers(&crew.node());
  answers.Hold(
      [](ShardId, ShardId, const Mail& mail) { return std::holds_alternative<GroupAnswer>(mail); });
  crew["d"].window = 1;
  crew["d"].job_ms = 500;
  crew.Join("d");
  crew.Run(200);
  PurgeQueue(&crew);
  crew.Publish(8);
  crew.Run(200);
  answers.Deliver();
  crew.Finish(16);
}

TEST(OrderedClusterTest, NewJobsDoNotOvertakeThoseInTheOutbox) {
  NodeOptions options{.nodes = 3, .fixed = true};
  options.shares.usual = ShareStrategy::kHashTopic;
  Crew crew(Declaring(options));
  const NodeNumber owner = crew.node().OwnerOf(crew.node().PartitionOf("$queue/g"));
  for (int key = 0; key < Crew::kKeys; ++key)
    crew["publisher" + std::to_string(key)].shard = static_cast<ShardId>((owner + 1) % 3);
  crew.Publish(4);
  crew.node().Kill(owner);
  crew.Publish(8);
  crew.RunUntil([&] { return crew.acknowledged().size() == 12; });
  crew.Publish(8);
  crew.node().Revive(owner);
  crew.Join("a");
  crew.Finish(20);
  EXPECT_TRUE(KeysInOrder(crew.done()));
}

TEST(OrderedClusterTest, AJobWaitsForAQueueWhoseRouteIsNotKnownYet) {
  NodeOptions options{.nodes = 2, .fixed = true};
  options.shares.usual = ShareStrategy::kHashTopic;
  Crew crew(Declaring(options));
  Node& node = crew.node();
  const NodeNumber owner = node.OwnerOf(node.PartitionOf("$queue/g"));
  const auto other = static_cast<NodeNumber>(1 - owner);
  for (const char* name : {"publisher0", "publisher1", "publisher2", "publisher3", "a"})
    crew[name].shard = other;
  PublishInTurn(&crew, 8);
  node.Kill(owner);
  node.Kill(other);
  node.Revive(other);
  crew.Run(15'000);
  crew["a"].durable = false;
  crew.Join("a");
  PublishInTurn(&crew, 8);
  crew.RunUntil([&] { return crew.acknowledged().size() == 16; });
  node.Revive(owner);
  crew.Finish(16);
  EXPECT_TRUE(KeysInOrder(crew.done()));
  EXPECT_EQ(node.stats(owner).messages_redispatched.value() +
                node.stats(other).messages_redispatched.value(),
            0U);
}

}  // namespace
}  // namespace skein::shard::groups

// A queue's `order`, and its change while the queue has jobs and workers.
#include <gtest/gtest.h>

#include <array>
#include <random>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

constexpr std::array kOrders = {QueueOrder::kNone, QueueOrder::kTopic, QueueOrder::kClient};

DeclaredQueue QueueWith(QueueOrder order) {
  return {.name = "g", .from = "jobs/#", .order = order};
}

void ChangeOrder(Crew* crew, QueueOrder order) {
  crew->node().Redefine([order](Definitions* next) { next->queues.at(0).order = order; });
}

bool HasLanes(Crew* crew) {
  return OwnerOfQueue(crew).ordered_queues().LanesOf("g") != nullptr;
}

// They differ in speed, so only an ordered queue keeps a key's order.
void JoinUnequalWorkers(Crew* crew) {
  for (const auto& [name, job_ms] : {std::pair("a", 10), std::pair("b", 30), std::pair("c", 70)}) {
    (*crew)[name].job_ms = job_ms;
    (*crew)[name].durable = job_ms != 30;
    crew->Join(name);
  }
}

TEST(QueueOrderStrategy, OverridesTheNodesSettingOnlyForItsQueue) {
  using enum ShareStrategy;
  const auto of = [](ShareStrategy usual, QueueOrder order, const char* name = "g") {
    return ShareStrategies{usual}.With(std::array{QueueWith(order)}).Of(name);
  };
  EXPECT_EQ(of(kRandom, QueueOrder::kTopic), kHashTopic);
  EXPECT_EQ(of(kHashTopic, QueueOrder::kClient), kHashClient);
  EXPECT_EQ(of(kSticky, QueueOrder::kNone), kRoundRobin);
  EXPECT_EQ(of(kLocalFirst, QueueOrder::kNone), kLocalFirst);
  EXPECT_EQ(of(kSticky, QueueOrder::kDefault), kSticky);
  EXPECT_EQ(of(kRandom, QueueOrder::kTopic, "undeclared"), kRandom);
}

class QueueOrderTest : public LayoutTest {};
INSTANTIATE_TEST_SUITE_P(Layouts, QueueOrderTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

TEST_P(QueueOrderTest, TheDefinitionDecides) {
  for (const QueueOrder order : kOrders) {
    const bool ordered = order != QueueOrder::kNone;
    Crew crew(Declaring(Options(ordered ? ShareStrategy::kRoundRobin : ShareStrategy::kHashTopic),
                        QueueWith(order)));
    crew.one_topic_a_key = order != QueueOrder::kClient;
    JoinUnequalWorkers(&crew);
    crew.Publish(100);
    crew.Finish(100);
    EXPECT_EQ(static_cast<bool>(KeysInOrder(crew.done())), ordered);
  }
}

TEST_P(QueueOrderTest, AChangeRepeatsNoJobAndOrdersTheLaterOnes) {
  for (const Qos qos : {Qos::kAtLeastOnce, Qos::kExactlyOnce}) {
    for (const QueueOrder from : kOrders) {
      for (const QueueOrder to : kOrders) {
        if (from == to) continue;
        SCOPED_TRACE(testing::PrintToString(std::tuple(qos, from, to)));
        Crew crew(Declaring(Options(), QueueWith(from)));
        JoinUnequalWorkers(&crew);
        crew.Publish(100, qos);
        crew.Run(150);
        ChangeOrder(&crew, to);
        crew.Publish(60, qos);
        crew.Finish(160);
        EXPECT_EQ(crew.Sorted(), Numbers(1, 160));
        std::vector<int> later = crew.done();
        std::erase_if(later, [](int job) { return job <= 100; });
        EXPECT_TRUE(to == QueueOrder::kNone || KeysInOrder(later));
        crew.Run(1'000);
        EXPECT_EQ(HasLanes(&crew), to != QueueOrder::kNone);
        EXPECT_EQ(crew.Queued(), 0U);
      }
    }
  }
}

TEST_P(QueueOrderTest, AHungWorkerDelaysAChangeOnlyForAWhile) {
  DeclaredQueue queue = QueueWith(QueueOrder::kTopic);
  queue.max_deliveries = 2;  // one failure makes a job a suspect
  Crew crew(Declaring(Options(), queue));
  JoinHung(&crew, "hung");
  crew.Publish(40);
  crew.Run(200);
  ChangeOrder(&crew, QueueOrder::kNone);
  crew.Join("b");
  crew.Run(jobs::OrderedQueues::kMostWaitMs + 1'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 40));
  crew.Leave("hung");  // with jobs that nobody has on loan any more
  crew.Run(2'000);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 40));
}

TEST_P(QueueOrderTest, InheritedJobsRaiseNoBoundOnceTheOrderIsGone) {
  Crew crew(Options(ShareStrategy::kHashTopic));
  crew.AllAway({"a"});
  crew.Publish(50);
  crew.node().Redefine([](Definitions* next) {
    next->queues = {{.name = "g", .from = "jobs/#", .max_messages = 10}};
  });
  crew.Run(3'000);
  ASSERT_EQ(crew.node().session("$queue/g")->notes().inherited_messages, 50U);
  ChangeOrder(&crew, QueueOrder::kNone);
  crew.Join("b");
  crew.Finish(50);
  EXPECT_EQ(crew.node().session("$queue/g")->notes().inherited_messages, 0U);
}

TEST_P(QueueOrderTest, NoJobIsLostWhileNodesKeepChangingItOneByOne) {
  constexpr std::array kNames = {"a", "b", "c", "d"};
  for (uint32_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    DeclaredQueue queue = QueueWith(QueueOrder::kNone);
    queue.max_deliveries = UINT32_MAX;
    Crew crew(Declaring(Options(), queue));
    for (const char* const name : kNames) {
      crew[name].durable = name[0] < 'c';
      crew[name].job_ms = 20;
      crew.Join(name);
    }
    for (int round = 0; round < 25; ++round) {
      crew.node().disk_runs = random() % 2 == 0;
      crew.Publish(12);
      const char* const name = kNames.at(random() % kNames.size());
      crew.Connected(crew[name]) ? crew.Leave(name) : crew.Join(name);
      crew.node().definitions().queues.at(0).order = kOrders.at(random() % kOrders.size());
      crew.node().AdoptDefinitions(static_cast<NodeNumber>(random() % GetParam().nodes));
      crew.node().disk_runs = true;
      crew.Run(10 * static_cast<TimeMs>(random() % 20));
    }
    ChangeOrder(&crew, kOrders.at(seed % kOrders.size()));
    for (const char* const name : kNames)
      crew.Join(name);
    crew.Finish(300);
    ASSERT_EQ(std::set<int>(crew.done().begin(), crew.done().end()).size(), 300U);
  }
}

}  // namespace
}  // namespace skein::shard::groups

// A worker's restart costs only its running jobs. A job is isolated after repeated failures, and
// only for a bounded time, or until its worker has proved sound.
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/groups/layouts.h"

namespace skein::shard::groups {
namespace {

using IsolationTest = LayoutTest;
INSTANTIATE_TEST_SUITE_P(Layouts, IsolationTest, ::testing::Values(kLayouts[0], kLayouts[2]),
                         NameOfLayout);

// Returns how many jobs the worker "a" holds after it has been restarted.
size_t RestartAndCollect(Crew* crew, TimeMs wait_ms) {
  crew->Leave("a");
  (*crew)["a"].packet_ids.clear();
  crew->Join("a");
  crew->Run(wait_ms);
  return (*crew)["a"].packet_ids.size();
}

// The worker "a" acknowledges all jobs that it holds. Returns how many it has a second later.
size_t AcknowledgeBatch(Crew* crew) {
  std::string acks;
  for (const PacketId id : std::exchange((*crew)["a"].packet_ids, {}))
    acks += testing_support::EncodeClientAck(mqtt::PacketType::kPuback, id);
  crew->node().Feed((*crew)["a"].link, acks);
  crew->Run(1'000);
  return (*crew)["a"].packet_ids.size();
}

// The worker "a" has a window of 64 jobs, and fails to acknowledge it so many times.
void FailWindow(Crew* crew, bool durable, int times) {
  crew->one_topic_a_key = false;
  crew->Publish(400);
  (*crew)["a"].window = 64;
  JoinHung(crew, "a", durable);
  crew->Run(300);
  for (int failures = 1; failures <= times; ++failures) {
    RestartAndCollect(crew, 300);
    if (failures >= 3 && failures < times) AcknowledgeBatch(crew);  // so that all jobs fail again
  }
}

TEST_P(IsolationTest, ABatchingWorkerIsBackAtItsRateAfterOneBatch) {
  for (int variant = 0; variant < 8; ++variant) {
    SCOPED_TRACE(variant);
    const auto strategy = variant % 2 == 0 ? ShareStrategy::kRoundRobin : ShareStrategy::kHashTopic;
    Crew crew(
        Declaring(Options(strategy),
                  {.name = "g", .from = "jobs/#", .ack_deadline_seconds = variant < 4 ? 0U : 60U}));
    FailWindow(&crew, /*durable=*/variant % 4 >= 2, 3);
    RestartAndCollect(&crew, 300);
    ASSERT_EQ(RestartAndCollect(&crew, 300), 1U);
    for (int batch = 1; batch <= 3; ++batch)
      EXPECT_GE(AcknowledgeBatch(&crew), 58U) << batch;
  }
}

TEST_P(IsolationTest, AfterSevenFailuresTheBatchesOnlyDouble) {
  Crew crew(Declaring(Options()));
  FailWindow(&crew, /*durable=*/false, 7);
  ASSERT_EQ(crew["a"].packet_ids.size(), 1U);
  for (const size_t jobs : {2U, 4U, 8U, 16U})
    EXPECT_EQ(AcknowledgeBatch(&crew), jobs);
}

TEST_P(IsolationTest, AJobInItsLastDeliveryRunsAloneOnASoundWorker) {
  Crew crew(Declaring(Options(), {.name = "g", .from = "jobs/#", .max_deliveries = 5}));
  FailWindow(&crew, /*durable=*/false, 4);
  for (int batch = 1; batch <= 3; ++batch)
    EXPECT_EQ(AcknowledgeBatch(&crew), 1U) << batch;
}

// The worker dies at the poison job before it has acknowledged the batch.
TEST_P(IsolationTest, APoisonJobInABatchEndsWithoutItsNeighbours) {
  for (int variant = 0; variant < 4; ++variant) {
    SCOPED_TRACE(variant);
    const auto strategy = variant % 2 == 0 ? ShareStrategy::kRoundRobin : ShareStrategy::kHashTopic;
    Crew crew(Declaring(Options(strategy),
                        {.name = "g", .from = "jobs/#", .max_deliveries = variant < 2 ? 20U : 6U}));
    crew.one_topic_a_key = false;
    crew.poison = {20};
    crew["a"].window = 32;
    crew.Publish(40);
    JoinHung(&crew, "a");
    for (int round = 0; round < 200 && WaitingIn(&crew) + crew["a"].packet_ids.size() > 0;
         ++round) {
      crew.Connected(crew["a"]) ? AcknowledgeBatch(&crew) : RestartAndCollect(&crew, 300);
    }
    crew.Run(300);
    EXPECT_EQ(crew.deliveries[20].size(), variant < 2 ? 20U : 6U);
    EXPECT_EQ(WaitingIn(&crew, "$queue/g/dead"), 1U);
    EXPECT_EQ(WaitingIn(&crew), 0U);
  }
}

TEST_P(IsolationTest, ARestartedWorkerGetsAFullWindowAtOnce) {
  for (const bool durable : {true, false}) {
    for (const auto strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
      Crew crew(Declaring(Options(strategy)));
      crew.one_topic_a_key = false;  // in an ordered queue, a retried job holds its key
      crew.Publish(100);
      JoinHung(&crew, "a", durable);
      crew.Run(300);
      for (int restart = 1; restart <= 2; ++restart)
        EXPECT_EQ(RestartAndCollect(&crew, 300), 10U) << durable << " " << restart;
    }
  }
}

TEST_P(IsolationTest, AWorkerThatAcknowledgesInBatchesFillsItsWindowBesideASuspect) {
  for (const bool durable : {true, false}) {
    Crew crew(Declaring(Options()));
    crew.Publish(100);
    JoinHung(&crew, "a", durable);
    crew.Run(300);
    RestartAndCollect(&crew, 300);
    RestartAndCollect(&crew, 300);
    EXPECT_EQ(RestartAndCollect(&crew, 4'000), 1U) << "three deliveries have failed";
    crew.Run(2'000);
    EXPECT_EQ(crew["a"].packet_ids.size(), 10U);
  }
}

TEST_P(IsolationTest, JobsThatAreNeverAcknowledgedCloseNoWindowForGood) {
  for (int variant = 0; variant < 5; ++variant) {
    SCOPED_TRACE(variant);
    const auto strategy = variant % 2 == 0 ? ShareStrategy::kRoundRobin : ShareStrategy::kHashTopic;
    Crew crew(Declaring(Options(strategy)));
    crew["a"].durable = variant >= 2;
    crew.one_topic_a_key = false;
    crew.endless = {1, 2};
    crew.Publish(2, variant == 4 ? Qos::kExactlyOnce : Qos::kAtLeastOnce);
    crew.Join("a");
    crew.Run(300);
    for (int restart = 0; restart < 3; ++restart)
      RestartAndCollect(&crew, 300);
    crew.Publish(100);
    crew.Run(16'000);
    EXPECT_EQ(crew.Sorted().size(), 100U);
  }
}

TEST_P(IsolationTest, SoundSuspectsPassAJobThatIsNeverAcknowledged) {
  Crew crew(Declaring(Options()));
  crew.Publish(10);
  JoinHung(&crew, "a", /*durable=*/false);
  crew.Run(300);
  RestartAndCollect(&crew, 300);
  RestartAndCollect(&crew, 300);
  crew["a"].appetite = INT_MAX;
  crew.endless = {1};
  RestartAndCollect(&crew, 11'000);
  EXPECT_EQ(crew.done().size(), 9U);
}

TEST_P(IsolationTest, WithADeadlineASuspectIsAloneUntilItEnds) {
  Crew crew(Declaring(
      Options(), {.name = "g", .from = "jobs/#", .max_deliveries = 2, .ack_deadline_seconds = 60}));
  crew.Publish(100);
  JoinHung(&crew, "a");
  crew.Run(300);
  EXPECT_EQ(RestartAndCollect(&crew, 12'000), 1U);
}

TEST_P(IsolationTest, ASuspectDoesNotJoinJobsThatWereJustSentAgain) {
  Crew crew(Declaring(Options(), {.name = "g", .from = "jobs/#", .max_deliveries = 3}));
  JoinHung(&crew, "a");
  crew.Publish(2, Qos::kExactlyOnce);  // these stay with its session
  crew.Run(300);
  crew.Leave("a");
  crew.Publish(1);
  for (int failures = 0; failures < 2; ++failures) {
    JoinHung(&crew, "b", /*durable=*/false);
    crew.Run(300);
    crew.Leave("b");
  }
  crew["a"].packet_ids.clear();
  crew.Join("a");
  crew.Run(2'000);
  EXPECT_EQ(crew["a"].packet_ids.size(), 2U);
}

// The worker runs one job after the other. It hangs at job 1, and is restarted much later.
TEST_P(IsolationTest, ASlowPoisonJobEndsWithoutItsNeighbours) {
  for (int variant = 0; variant < 4; ++variant) {
    SCOPED_TRACE(variant);
    const auto strategy = variant % 2 == 0 ? ShareStrategy::kRoundRobin : ShareStrategy::kHashTopic;
    Crew crew(Declaring(Options(strategy), {.name = "g", .from = "jobs/#", .max_deliveries = 2}));
    crew["a"].durable = variant >= 2;
    crew.hanging = {1};
    crew.Publish(4);
    crew.Join("a");
    crew.Run(300);
    for (const TimeMs lasts : {21'000, 1'000}) {
      crew["a"].appetite = INT_MAX;
      RestartAndCollect(&crew, lasts);
    }
    EXPECT_EQ(crew.Sorted(), (std::vector{2, 3, 4}));
    EXPECT_EQ(WaitingIn(&crew, "$queue/g/dead"), 1U);
  }
}

// Job 1 takes 20 s. Job 2 kills the worker at once.
TEST_P(IsolationTest, APoisonJobDoesNotJoinASlowJobInItsLastDelivery) {
  for (const auto strategy : {ShareStrategy::kRoundRobin, ShareStrategy::kHashTopic}) {
    Crew crew(Declaring(Options(strategy), {.name = "g", .from = "jobs/#", .max_deliveries = 2}));
    crew.endless = {1};
    crew.poison = {2};
    crew.Publish(2, Qos::kExactlyOnce);
    crew.Join("a");
    crew.RunUntil([&] { return !crew.Connected(crew["a"]); });
    crew.Join("a");
    crew.Run(20'000);
    EXPECT_TRUE(crew.Connected(crew["a"]));
    EXPECT_EQ(WaitingIn(&crew, "$queue/g/dead"), 0U);
  }
}

TEST_P(IsolationTest, AFreshPoisonJobDoesNotJoinASlowJobInItsLastDelivery) {
  Crew crew(Declaring(Options(), {.name = "g", .from = "jobs/#", .max_deliveries = 2}));
  crew.endless = {1};
  crew.poison = {2};
  crew.Publish(1);
  crew.Join("a");
  crew.Run(300);
  RestartAndCollect(&crew, 300);
  crew.Publish(1);
  crew.Run(20'000);
  EXPECT_TRUE(crew.Connected(crew["a"]));
  EXPECT_EQ(WaitingIn(&crew, "$queue/g/dead"), 0U);
}

TEST(NodeFailureTest, AWorkerThatLeavesAStalledNodeFailsNoDelivery) {
  Crew crew(Declaring({}, {.name = "g", .from = "jobs/#", .max_deliveries = 1}));
  crew.Publish(3);
  JoinHung(&crew, "a");
  crew.Run(300);
  crew.node().core().state().env.NoteStall(1'000);  // of 2 s, since the shard meant to wait
  crew.Leave("a");
  crew.Join("b");
  crew.Run(3'000);
  EXPECT_EQ(crew.Sorted(), (std::vector{1, 2, 3}));
}

TEST(NodeFailureTest, AWorkerThatLeavesItsEdgeFailsADeliveryUnlessThatEdgeHasStalled) {
  enum Case : uint8_t { kDrops, kDisconnects, kDropsLater };
  for (const Case each : {kDrops, kDisconnects, kDropsLater}) {
    Crew crew(
        Declaring({.nodes = 3, .copies = 2}, {.name = "g", .from = "jobs/#", .max_deliveries = 1}));
    crew["a"].shard = 2;  // node 0 owns its session
    crew.Publish(3);
    JoinHung(&crew, "a");
    crew.Run(300);
    crew.node().core(2).state().env.NoteStall(1'000);
    if (each == kDisconnects) crew.node().Feed(crew["a"].link, std::string("\xe0\x00", 2));
    if (each == kDropsLater) {
      crew.node().Feed(crew["a"].link, std::string("\xc0\x00", 2));  // PINGREQ
      crew.Run(3'000);
    }
    crew.Leave("a");
    crew.Join("b");
    crew.Run(3'000);
    EXPECT_EQ(crew.done().size(), each == kDropsLater ? 0U : 3U) << int{each};
  }
}

TEST(NodeFailureTest, TheFailureOfAWorkersEdgeIsNoFailedDelivery) {
  Crew crew(
      Declaring({.nodes = 3, .copies = 2}, {.name = "g", .from = "jobs/#", .max_deliveries = 1}));
  crew["a"].shard = 2;  // node 0 owns its session
  crew.Publish(3);
  JoinHung(&crew, "a");
  crew.Run(300);
  crew.node().Kill(2);
  crew["b"].shard = 0;
  crew.Join("b");
  crew.Run(3'000);
  EXPECT_EQ(crew.Sorted(), (std::vector{1, 2, 3}));
  EXPECT_EQ(crew.deliveries[1], (std::vector{1, 1}));
}

}  // namespace
}  // namespace skein::shard::groups

// Definitions and limits that change while a shard runs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "tests/unit/shard/groups/layouts.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::groups {
namespace {

void Declare(Crew* crew, const std::vector<DeclaredQueue>& queues) {
  crew->node().Redefine([&queues](Definitions* next) { next->queues = queues; });
}

class RedefinedQueueTest : public LayoutTest {};
INSTANTIATE_TEST_SUITE_P(Layouts, RedefinedQueueTest, ::testing::ValuesIn(kLayouts), NameOfLayout);

TEST_P(RedefinedQueueTest, ANewQueueKeepsJobsAtOnce) {
  Crew crew(Options());
  Declare(&crew, {{"g", "jobs/#"}});
  crew.Publish(10);
  EXPECT_EQ(WaitingIn(&crew), 10);
}

TEST_P(RedefinedQueueTest, AWorkerThatCameBeforeItsQueueJoinsIt) {
  Crew crew(Options());
  crew["transient"].durable = false;
  for (const char* const name : {"durable", "transient"})
    crew.Join(name, "$queue/g");
  Declare(&crew, {{"g", "jobs/#"}});
  crew.Publish(40);
  crew.Finish(40);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 40));
  EXPECT_FALSE(crew["durable"].done.empty());
  EXPECT_FALSE(crew["transient"].done.empty());
  if (crew.node().shards() == 1) return;  // a shard without others keeps no routes
  EXPECT_EQ(crew.node().CompareRoutes(), std::vector<std::string>());
}

TEST_P(RedefinedQueueTest, JobsAndWorkersFollowAnotherFilterAlsoOverARestart) {
  Crew crew(Declaring(Options()));
  JoinHung(&crew, "hung");
  crew.Publish(30);
  Declare(&crew, {{"g", "other/#"}});
  crew.Publish(10, Qos::kAtLeastOnce, "other");
  crew.Leave("hung");
  crew.Run(200);
  crew.node().Crash();
  crew["hung"].appetite = INT_MAX;
  crew.Connect("hung");
  crew.Finish(40);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 40));
}

TEST_P(RedefinedQueueTest, AWorkerStopsLaggingThoughItsOrderedQueueIsRemoved) {
  Crew crew(Options(ShareStrategy::kHashTopic));
  crew["hung"].window = 1;
  crew["hung"].appetite = 0;
  crew.Join("hung");
  crew.Publish(30);
  Declare(&crew, {{"g", "jobs/#"}});
  crew.Run(1'000);
  const session::Session& worker = *crew.node().session(crew["hung"].id);
  ASSERT_TRUE(worker.lagging);
  Declare(&crew, {});
  crew["hung"].appetite = INT_MAX;
  crew.Run(1'000);
  EXPECT_FALSE(worker.lagging);
}

TEST_P(RedefinedQueueTest, NoJobIsLostWhileTheFilterKeepsChanging) {
  constexpr std::array kFilters = {"jobs/#", "jobs/+", "+/+"};
  constexpr std::array kNames = {"a", "b", "c", "d"};
  for (uint32_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    Crew crew(
        Declaring(Options(seed % 3 == 0 ? ShareStrategy::kHashTopic : ShareStrategy::kRoundRobin)));
    for (const char* const name : kNames) {
      crew[name].durable = name[0] < 'c';
      crew[name].job_ms = 20;
      crew.Join(name, "$queue/g");
    }
    for (int round = 0; round < 25; ++round) {
      crew.node().disk_runs = random() % 2 == 0;
      crew.Publish(12);
      const char* const name = kNames.at(random() % kNames.size());
      crew.Connected(crew[name]) ? crew.Leave(name) : crew.Join(name, "$queue/g");
      Declare(&crew, {{"g", kFilters.at(random() % kFilters.size())}});
      crew.node().disk_runs = true;
      crew.Run(10 * static_cast<TimeMs>(random() % 8));
    }
    for (const char* const name : kNames)
      crew.Join(name, "$queue/g");
    crew.Finish(300);
    ASSERT_EQ(std::set<int>(crew.done().begin(), crew.done().end()).size(), 300);
  }
}

// A publisher's node that had neither route for a moment would acknowledge a job for nobody.
TEST(RedefinedQueue, AWorkerJoinsItsNewGroupBeforeItLeavesTheOldOne) {
  Crew crew(Declaring({.nodes = 2}));
  crew.Join("a");
  crew.Join("b");
  std::map<std::pair<ShardId, session::PartitionId>, std::string> first_change;
  crew.node().on_mail = [&](ShardId from, ShardId /*to*/, Mail* mail) {
    if (const auto* const change = std::get_if<RouteChange>(mail))
      first_change.try_emplace({from, change->partition}, change->filter);
    return true;
  };
  Declare(&crew, {{"g", "jobs/+"}});
  EXPECT_EQ(first_change.size(), 3);  // the workers and the queue
  EXPECT_THAT(first_change, testing::Each(testing::Pair(testing::_, "$share/g/jobs/+")));
}

// Publishes jobs, and holds back their mail to other shards.
class JobsOnTheirWay {
 public:
  JobsOnTheirWay(Crew* crew, int jobs) : node_(crew->node()) {
    node_.on_mail = [this](ShardId from, ShardId to, Mail* mail) {
      if (!std::holds_alternative<ForwardedPublish>(*mail)) return true;
      letters_.push_back({from, to, std::move(*mail)});
      return false;
    };
    crew->Publish(jobs);
    node_.on_mail = nullptr;
    EXPECT_EQ(letters_.size(), jobs);
  }

  ShardId destination() const { return letters_.front().to; }
  void Arrive() {
    for (Letter& letter : letters_)
      node_.Bring(letter.from, letter.to, std::move(letter.mail));
  }

 private:
  struct Letter {
    ShardId from = 0;
    ShardId to = 0;
    Mail mail;
  };

  Node& node_;
  std::vector<Letter> letters_;
};

// Four jobs are on their way from their publishers' shards to the worker or to the queue.
class JobsInTransitTest : public ::testing::Test {
 protected:
  static constexpr NodeNumber kNodes = 3;
  static constexpr int kJobs = 4;

  // The queue has its session on one node, the worker on the next, the publishers on the third.
  JobsInTransitTest() {
    crew_["worker"].durable = false;
    crew_["worker"].shard = (queue_node_ + 1) % kNodes;
    for (int key = 0; key < Crew::kKeys; ++key)
      crew_["publisher" + std::to_string(key)].shard = publishers_node_;
    crew_.Join("worker");
    crew_.Run(200);
    jobs_.emplace(&crew_, kJobs);
  }

  void Arrive() { jobs_->Arrive(); }
  void ExpectAllDone(const std::string& from) {
    crew_.Run(200);
    Declare(&crew_, {{"g", from}});
    crew_.Join("worker", "$queue/g");
    crew_.Run(5'000);
    EXPECT_EQ(crew_.acknowledged().size(), kJobs);
    EXPECT_EQ(crew_.Sorted(), Numbers(1, kJobs));
  }

  Crew crew_{Declaring({.nodes = kNodes})};
  const NodeNumber queue_node_ = crew_.node().OwnerOf(crew_.node().PartitionOf("$queue/g"));
  const NodeNumber publishers_node_ = (queue_node_ + 2) % kNodes;
  std::optional<JobsOnTheirWay> jobs_;
};

TEST_F(JobsInTransitTest, FollowAQueueThatIsRemovedAfterTheChange) {
  Declare(&crew_, {{"g", "other/#"}});
  crew_.Run(200);
  Declare(&crew_, {});
  Arrive();
  ExpectAllDone("other/#");
}

TEST_F(JobsInTransitTest, FollowAQueueThatIsDeclaredAgainWithAnotherFilter) {
  Declare(&crew_, {});
  Declare(&crew_, {{"g", "other/#"}});
  crew_.Run(200);
  Arrive();
  ExpectAllDone("other/#");
}

TEST_F(JobsInTransitTest, FollowAChangeThatOnlyTheQueuesNodeHasSeen) {
  crew_.Leave("worker");
  crew_.node().definitions().queues = {{"g", "jobs/+"}};
  crew_.node().AdoptDefinitions(queue_node_);
  crew_.Run(200);
  Arrive();
  ExpectAllDone("jobs/+");
}

// A session that is loaded without the queue's declaration has the filter of its SUBSCRIBE again.
TEST(RemovedQueueTest, JobsInTransitFollowAWorkerBackToItsFirstFilter) {
  Crew crew(Declaring({.nodes = 3}));
  const session::PartitionId partition = crew.node().PartitionOf(crew["worker"].id);
  const NodeNumber owner = crew.node().OwnerOf(partition);
  for (int key = 0; key < Crew::kKeys; ++key)
    crew["publisher" + std::to_string(key)].shard = (owner + 1) % 3;
  crew.Join("worker");
  crew.Leave("worker");
  Declare(&crew, {{"g", "jobs/+"}});
  Declare(&crew, {});
  crew.Run(200);
  JobsOnTheirWay jobs(&crew, 4);
  crew.node().Copy(partition, (owner + 2) % 3);
  crew.node().Give(partition, (owner + 2) % 3);
  crew.Run(200);
  jobs.Arrive();
  crew.Connect("worker");
  crew.Run(5'000);
  EXPECT_EQ(crew.acknowledged().size(), 4);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 4));
}

// No node has seen the first filter declared, and the queue's own session is offline.
TEST(RemovedQueueTest, JobsInTransitFollowAWorkerToAQueueThatReturnsAfterARestart) {
  Crew crew(Declaring({.nodes = 3, .fixed = true}));
  const NodeNumber queue_node = crew.node().OwnerOf(crew.node().PartitionOf("$queue/g"));
  const NodeNumber worker_node = (queue_node + 1) % 3;
  while (crew.node().OwnerOf(crew.node().PartitionOf(crew["worker"].id)) != worker_node)
    crew["worker"].id += "s";
  crew["worker"].shard = worker_node;
  for (int key = 0; key < Crew::kKeys; ++key)
    crew["publisher" + std::to_string(key)].shard = (queue_node + 2) % 3;
  crew.Join("worker");
  crew.Leave("worker");
  Declare(&crew, {});
  crew.Run(200);
  crew.node().Crash();
  crew.node().Kill(queue_node);
  crew.Run(200);
  JobsOnTheirWay jobs(&crew, 4);
  Declare(&crew, {{"g", "jobs/+"}});
  crew.Run(200);
  jobs.Arrive();
  crew.Connect("worker");
  crew.Run(5'000);
  EXPECT_EQ(crew.acknowledged().size(), 4);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 4));
}

TEST_F(JobsInTransitTest, FollowTheirQueueWhenTheirLinkBreaks) {
  Declare(&crew_, {{"g", "jobs/+"}});
  crew_.Run(200);
  crew_.node().Part(publishers_node_, jobs_->destination());
  crew_.node().Join(publishers_node_, jobs_->destination());
  ExpectAllDone("jobs/+");
}

TEST_P(RedefinedQueueTest, APausedQueueCollectsAndSendsNothing) {
  Crew crew(Declaring(Options()));
  crew.Join("worker");
  crew.Publish(5);
  crew.Finish(5);
  Declare(&crew, {{.name = "g", .from = "jobs/#", .paused = true}});
  crew.Publish(50);
  crew.Run(5'000);
  EXPECT_EQ(crew.done().size(), 5);
  Declare(&crew, {{"g", "jobs/#"}});
  crew.Finish(55);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 55));
}

TEST_P(RedefinedQueueTest, AnUndeclaredQueueKeepsItsJobsUntilItIsDeclaredAgain) {
  Crew crew(Options());
  Declare(&crew, {{.name = "g", .from = "jobs/#", .when_full = WhenFull::kRefuse}});
  crew.Publish(3);
  Declare(&crew, {});
  crew.Publish(5);
  crew.Run(200);
  crew.node().Crash();
  crew.node().Advance(48 * 3'600'000);
  EXPECT_EQ(WaitingIn(&crew), 3);
  Declare(&crew, {{"g", "jobs/+"}});
  crew.Join("worker", "$queue/g");
  crew.Finish(3);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 3));
}

TEST(RedefinedConnector, AnUndeclaredOneStopsCollectingAndKeepsItsQueueAndItsNotes) {
  QueueScene scene({.shards = 2});
  scene.Listen({"$connector/c", "t", 1});
  scene.Listen({"$connector/c/dead", "$dead/c/note/paused", 1});
  scene.Publish({"t", 3});
  scene.node().Redefine([](Definitions* next) { next->connectors.emplace(); });
  scene.node().Crash();
  scene.node().Advance(100);
  scene.Publish({"t", 5});
  scene.node().Advance(48 * 3'600'000);
  ASSERT_NE(scene.node().session(scene.IdOf("$connector/c")), nullptr);
  EXPECT_EQ(scene.session("$connector/c").waiting_messages(), 3);
  EXPECT_EQ(scene.session("$connector/c/dead").subscriptions.size(), 1);
}

TEST(RedefinedQueue, AnOutdatedCatalogChangesNoSession) {
  Crew crew(Declaring({}));
  Declare(&crew, {{.name = "g", .from = "old/#", .unconfirmed = true},
                  {.name = "deleted", .from = "jobs/#", .unconfirmed = true}});
  crew.Publish(3);
  EXPECT_EQ(WaitingIn(&crew), 3);
  EXPECT_EQ(crew.node().session("$queue/deleted"), nullptr);
}

TEST(RedefinedQueue, ANewAckDeadlineActs) {
  Crew crew(Declaring({}));
  JoinHung(&crew, "hung");
  crew.Publish(1);
  crew.Run(1'000);
  Declare(&crew, {{.name = "g", .from = "jobs/#", .ack_deadline_seconds = 1}});
  crew.Run(2'000);
  EXPECT_FALSE(crew.Connected(crew["hung"]));
}

TEST(RedefinedLimits, ALowerQuotaDiscardsNothingAndThenBinds) {
  for (const auto quota : {&Limits::max_total_queued_bytes, &Limits::max_total_connector_bytes}) {
    QueueScene scene({.shards = 2});
    const std::string id = quota == &Limits::max_total_queued_bytes ? "d" : "$connector/c";
    scene.Listen({id, "t", 1});
    scene.Publish({"t", 1'000});
    scene.node().Redefine([quota](Definitions* next) { next->limits.*quota = 400'000; });
    for (int second = 0; second < 30; ++second)
      scene.node().Advance(1'000);
    EXPECT_EQ(scene.Drain(id), Numbers(1, 1'000)) << id;
    scene.Publish({"t", 1'000});
    for (int second = 0; second < 30; ++second)
      scene.node().Advance(1'000);
    EXPECT_LT(scene.Drain(id).size(), 500) << id;
  }
}

TEST(RedefinedLimits, AHigherQuotaEndsTheRefusals) {
  NodeOptions options{.shards = 2};
  options.limits.max_total_queued_bytes = 400'000;
  options.limits.when_node_full = WhenFull::kRefuse;
  QueueScene scene(options);
  scene.Away({"d", "t", 1, "user"});
  ASSERT_LT(scene.Publish({"t", 500}).size(), 400);
  scene.node().Redefine([](Definitions* next) { next->limits.max_total_queued_bytes = 4'000'000; });
  EXPECT_EQ(scene.Publish({"t", 500}).size(), 500);
}

TEST(RedefinedLimits, ALowerBoundOfAQueueKeepsItsLength) {
  for (const QueueDrop drop : {QueueDrop::kNewest, QueueDrop::kOldest}) {
    QueueScene scene({});
    scene.Away({"d", "t"});
    scene.Publish({"t", 200});
    scene.node().Redefine([drop](Definitions* next) {
      next->limits.max_queued_messages = 10;
      next->limits.queue_drop = drop;
    });
    scene.Publish({"t", 1});
    scene.node().Advance(60'000);
    EXPECT_GE(scene.Drain("d").size(), 200);
  }
}

class RedefinedPresenceTest : public LayoutTest {
 protected:
  void Switch(bool on) {
    crew_.node().Redefine([on](Definitions* next) { next->presence = on; });
  }
  // Returns the topics of the events since the last call.
  std::multiset<std::string> Events() {
    crew_.Run(100);
    std::multiset<std::string> topics;
    const std::string output = std::exchange(crew_.node().link(watcher_).output, {});
    const auto packets = testing_support::ReadServerPackets(output, mqtt::ProtocolVersion::k5);
    for (const testing_support::ServerPacket& packet : packets.value()) {
      if (!packet.topic.empty() && packet.topic.find("watcher") == std::string::npos)
        topics.insert(packet.topic);
    }
    return topics;
  }
  std::string Event(const char* name, const char* what) {
    return "$events/clients/" + crew_[name].id + "/" + what;
  }

  Crew crew_{Options()};
  int watcher_ = crew_.node().Open();
};
INSTANTIATE_TEST_SUITE_P(Layouts, RedefinedPresenceTest, ::testing::ValuesIn(kLayouts),
                         NameOfLayout);

TEST_P(RedefinedPresenceTest, ReportsWhatHasChangedWhileItWasOff) {
  using ::testing::UnorderedElementsAre;
  testing_support::ConnectOptions watcher;
  watcher.client_id = "watcher";
  crew_.node().Feed(watcher_, testing_support::EncodeConnect(watcher));
  crew_.node().Feed(
      watcher_, testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1, {{"$events/#"}}));
  crew_["transient"].durable = crew_["leaver"].durable = false;
  for (const char* const name : {"durable", "transient", "leaver"})
    crew_.Connect(name);
  EXPECT_THAT(Events(), ::testing::IsEmpty());
  Switch(true);
  EXPECT_THAT(Events(),
              UnorderedElementsAre(Event("durable", "connected"), Event("transient", "connected"),
                                   Event("leaver", "connected")));
  Switch(false);
  crew_.Leave("leaver");
  EXPECT_THAT(Events(), ::testing::IsEmpty());
  Switch(true);
  EXPECT_THAT(Events(), UnorderedElementsAre(Event("leaver", "disconnected")));
  crew_.Leave("durable");
  crew_.Leave("transient");
  EXPECT_THAT(Events(), UnorderedElementsAre(Event("durable", "disconnected"),
                                             Event("transient", "disconnected")));
}

}  // namespace
}  // namespace skein::shard::groups

// Hand-overs, drains and rebalancing wait for acknowledgements. Each node has one shard.
#include <gtest/gtest.h>

#include "broker/mqtt/client_codec.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::partition {
namespace {

NodeOptions GentleNodes() {
  return {.nodes = 3, .copies = 3, .keep_connections = true, .move_wait_ms = 5'000};
}

// The worker "w" is connected to node 0, and has a job in flight. Node 1 owns its id.
class BusyWorker : public Transcript {
 public:
  explicit BusyWorker(const NodeOptions& options = GentleNodes(),
                      const std::string& terms = "keep expiry=100",
                      const std::string& filter = "jobs")
      : Transcript(options) {
    Run("w> connect id=@w1 at=0 " + terms + "\n w< connack\n w> subscribe 1 " + filter + R"( q1
      w< suback 1 0x01
      p> connect id=@p2 at=2
      p< connack
      p> publish 1 jobs one q1
      p< puback 1
      w< publish jobs one q1 #1
    )");
  }

  void Run(const std::string& script) { Play(Script(script)); }
  session::PartitionId partition() { return node().PartitionOf(shard::IdOf(1, "w")); }
  NodeNumber owner() { return node().OwnerOf(partition()); }
  void Close(int64_t count, bool new_lap) {
    Play("wait 1");
    node().Tell(0, CloseSockets{std::make_shared<std::atomic<int64_t>>(count), new_lap});
    for (int pass = 0; pass < 4; ++pass)
      node().Advance(DrainPace::kStepMs);
  }
};

TEST(GentleMoveTest, AHandoverWaitsForTheJobAndThePublisherDoesNot) {
  BusyWorker test;
  test.Run("give @w1 2\n p> publish 2 jobs two q1\n p< puback 2\n wait 2000");
  EXPECT_EQ(test.owner(), 1);
  test.Run("w> puback 1\n wait 10\n w< publish jobs two q1 #2");
  EXPECT_EQ(test.owner(), 2);
}

TEST(GentleMoveTest, AClientThatNeverAcknowledgesIsDisconnected) {
  BusyWorker test;
  test.Run("give @w1 2\n wait 4000\n wait 1000\n w< disconnect 0x9c\n w< closed");
  EXPECT_EQ(test.owner(), 2);
}

TEST(GentleMoveTest, AStopEndsTheWaitInTime) {
  BusyWorker test;
  test.node().Tell(1, DrainBegun{.until = test.node().now() + 1'000, .stops = true});
  test.Run("give @w1 2\n wait 500\n wait 500\n w< disconnect 0x9c\n w< closed");
}

TEST(GentleMoveTest, ACancelledHandoverEndsThePause) {
  BusyWorker test;
  test.Run("give @w1 2\n p> publish 2 jobs two q1\n p< puback 2");
  test.Run("give @w1 1\n w< publish jobs two q1 #2");
}

TEST(GentleMoveTest, ThePauseOverflowsNoQueue) {
  NodeOptions options = GentleNodes();
  options.limits.max_queued_messages = 4;
  BusyWorker test(options);
  test.Run(R"(
    give @w1 2
    p> publish 2 jobs two q1
    p< puback 2
    p> publish 3 jobs three q1
    p< puback 3
    w< publish jobs two q1 #2
    w< publish jobs three q1 #3
  )");
}

TEST(GentleMoveTest, APromptClientDoesNotWaitForASlowOneOfItsPartition) {
  BusyWorker test;
  int number = 0;
  while (test.node().PartitionOf(std::to_string(number)) != test.partition())
    ++number;
  test.Run("d> connect keep expiry=100 id=" + std::to_string(number) + R"(
    d< connack
    d> subscribe 1 door q1
    d< suback 1 0x01
    give @w1 2
    p> publish 2 door open q1
    p< puback 2
    wait 100
    d< publish door open q1 #1
    w> puback 1
    wait 1000
    d> puback 1
    wait 10
  )");
  EXPECT_EQ(test.owner(), 2);
}

TEST(GentleMoveTest, ADrainWaitsForRelayedAndTransientWorkers) {
  for (const char* terms : {"keep expiry=100", ""}) {
    BusyWorker test(GentleNodes(), terms, "$share/g/jobs");
    test.node().Tell(0, NodeRetired{.planned = true});
    test.Run("wait 0\n p> publish 2 jobs two q1\n p< puback 2\n wait 4000");
    EXPECT_FALSE(test.node().IsEmptied(0));
    test.Run("w> puback 1\n wait 10\n w< disconnect 0x8b\n w< closed\n wait 100");
    EXPECT_TRUE(test.node().IsEmptied(0));
  }
}

TEST(GentleMoveTest, ATransientWorkersOtherMessagesPassItsPausedJobs) {
  BusyWorker test(GentleNodes(), "", "$share/g/jobs");
  test.Run("w> subscribe 2 news q1\n w< suback 2 0x01");
  test.node().Tell(0, NodeRetired{.planned = true});
  test.Run(R"(
    wait 0
    p> publish 2 jobs two q1
    p< puback 2
    p> publish 3 news today q1
    p< puback 3
    w< publish news today q1 #2
  )");
}

TEST(GentleMoveTest, AJobThatBeganWhileASlowClientWasAwaitedGetsAWholeWait) {
  BusyWorker test;
  int number = 0;
  while (test.node().PartitionOf(std::to_string(number)) != test.partition())
    ++number;
  test.Run("d> connect keep expiry=100 id=" + std::to_string(number) + R"(
    d< connack
    d> subscribe 1 door q1
    d< suback 1 0x01
    give @w1 2
    wait 4500
    p> publish 2 door open q1
    p< puback 2
    d< publish door open q1 #1
    wait 1000
    wait 1000
    d> puback 1
    wait 10
    w< disconnect 0x9c
    w< closed
  )");
}

TEST(GentleMoveTest, ALargePartitionIsServedUntilItsHeirHasLoadedTheOneBefore) {
  Transcript test(GentleNodes());
  Node& node = test.node();
  std::vector<session::PartitionId> partitions;
  for (const std::string name : {"a", "c"}) {
    test.Play(
        Script(name + "> connect id=@" + name + "1 keep expiry=100 at=1\n" + name + "< connack"));
    for (size_t i = 0; i < Handover::kMostMoving;) {
      std::string line = name + "> subscribe 1";
      for (const size_t end = i + 64; i < end; ++i)
        line += " " + name + "/" + std::to_string(i);
      test.PlayAndCount(line);
    }
    partitions.push_back(node.PartitionOf(shard::IdOf(1, name)));
  }
  ASSERT_NE(partitions[0], partitions[1]);
  int announced = 0;
  node.on_mail = [&](ShardId, ShardId, Mail* mail) {
    const ClusterMap& map = node.core(1).state().cluster;
    EXPECT_TRUE(map.IsServed(partitions[0]) || map.IsServed(partitions[1]));
    announced += std::holds_alternative<RouteChange>(*mail) ? 1 : 0;
    return true;
  };
  for (const session::PartitionId partition : partitions)
    node.Want(partition, {2});
  test.Play("wait 50\nwait 50");
  EXPECT_EQ(node.OwnerOf(partitions[0]), 2);
  EXPECT_EQ(node.OwnerOf(partitions[1]), 2);
  EXPECT_EQ(announced, 0) << "every node has the routes";
}

TEST(GentleMoveTest, NoPublisherWaitsForTheCoordinatorWhenANewCopyIsNoLongerWanted) {
  NodeOptions options = GentleNodes();
  options.copies = 2;
  BusyWorker test(options);
  test.node().table_runs = false;
  for (const std::vector<NodeNumber>& wanted : {std::vector<NodeNumber>{1, 0}, {1, 2}}) {
    test.node().Want(test.partition(), wanted);
    for (const NodeNumber each : {0, 1, 2})
      test.node().Hear(each);
    test.Run("wait 50\n wait 50\n wait 50\n wait 50");
    ASSERT_TRUE(test.node().core(1).copies().table()[test.partition()].replica.Counts(0));
  }
  test.Run("p> publish 2 jobs two q1\n p< puback 2\n w< publish jobs two q1 #2");
}

TEST(GentleMoveTest, AnUnfitNodeWaitsForNobody) {
  BusyWorker test;
  test.node().Tell(0, NodeRetired{});
  test.Run("wait 0\n w< disconnect 0x8b\n w< closed");
}

TEST(GentleMoveTest, RebalancingClosesIdleDurableClientsFirstAndEachOnceALap) {
  BusyWorker test;
  const int connector = test.node().Open(0, /*internal=*/true);
  std::string id;
  for (int number = 0; id.empty() || test.node().PartitionOf(id) % 3 != 0; ++number)
    id = "$connector/c" + std::to_string(number);
  mqtt::Connect connect;
  connect.version = mqtt::ProtocolVersion::k311;
  connect.clean_start = false;
  connect.client_id = id;
  std::string bytes;
  mqtt::EncodeConnect(connect, &bytes);
  test.node().Feed(connector, bytes);
  ASSERT_NE(test.node().Find(connector), nullptr);
  test.Run(R"(
    t> connect id=@t0 at=0
    t< connack
    elsewhere> connect id=@e0 keep expiry=100 at=1
    elsewhere< connack
    d> connect id=@d0 keep expiry=100 at=0
    d< connack
  )");
  test.Close(1, /*new_lap=*/true);
  test.Run(
      "wait 0\n d< disconnect 0x9c\n d< closed\n n> connect id=@d0 keep expiry=100\n n< connack "
      "present");
  test.Close(10, /*new_lap=*/false);
  test.Run(
      "wait 0\n t< disconnect 0x9c\n t< closed\n w> puback 1\n wait 10\n w< disconnect 0x8b\n w< "
      "closed");
  test.Close(10, /*new_lap=*/true);
  test.Run("wait 0\n n< disconnect 0x9c\n n< closed");
  ASSERT_NE(test.node().Find(connector), nullptr);
  EXPECT_EQ(test.node().Find(connector)->state, Connection::State::kServing);
}

}  // namespace
}  // namespace skein::shard::partition

// The life of a declared queue's session.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "broker/access/auth/rules_file.h"
#include "tests/unit/shard/crew.h"
#include "tests/unit/shard/streams/stream_scene.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::groups {
namespace {

class DeclaredQueuesTest : public ::testing::Test {
 protected:
  NodeOptions Declaring(NodeOptions options) {
    options.complete = [this](ShardOptions* shard, Ports*) { shard->queues = queues_; };
    return options;
  }

  std::vector<DeclaredQueue> queues_ = {{"g", "jobs/#"}};
};

TEST_F(DeclaredQueuesTest, AQueueThatVanishesAtARestartStopsCollectingAndStays) {
  queues_.push_back({"removed", "jobs/#"});
  QueueScene scene(Declaring({}));
  Node& node = scene.node();
  scene.Publish({"jobs/a", 3});
  queues_.pop_back();
  node.Crash();
  node.Advance(100);
  scene.Publish({"jobs/a", 2});
  node.Advance(48 * 3'600'000);
  ASSERT_NE(node.session("$queue/removed"), nullptr);
  EXPECT_EQ(node.session("$queue/removed")->waiting_messages(), 3);
  EXPECT_EQ(node.session("$queue/g")->waiting_messages(), 5);
}

TEST_F(DeclaredQueuesTest, AQueueMovesWithItsPartition) {
  Crew crew(Declaring({.shards = 2, .nodes = 3, .copies = 2}));
  Node& node = crew.node();
  crew.Publish(10);
  const session::PartitionId partition = node.PartitionOf("$queue/g");
  const auto heir = static_cast<NodeNumber>((node.OwnerOf(partition) + 1) % 3);
  node.Give(partition, heir);
  crew.Publish(10);
  crew.RunUntil([&] { return node.OwnerOf(partition) == heir; });
  crew.Join("worker", "$queue/g");
  crew.Finish(20);
  EXPECT_EQ(crew.Sorted(), Numbers(1, 20));
  EXPECT_EQ(node.CompareRoutes(), std::vector<std::string>());
}

// Returns the Reason String of SUBACK 0x8F.
std::string RefusalOf(streams::StreamScene* scene, const std::string& user,
                      const std::string& filter) {
  StreamClient worker(&scene->node(), {.id = user, .user = user});
  scene->Connect(&worker);
  EXPECT_EQ(scene->Subscribe(&worker, filter), 0x8F) << filter;
  const auto* const reason = worker.suback()->Find(mqtt::PropertyId::kReasonString);
  std::string text = reason == nullptr ? "" : reason->text;
  worker.Drop();
  return text;
}

TEST_F(DeclaredQueuesTest, AFilterThatMissesTheQueueIsRefusedWithTheRightOne) {
  streams::StreamScene scene(Declaring({}));
  for (const char* const filter :
       {"$share/g/#", "$share/g/jobs/a", "$queue/g/jobs/a", "$queue/h/jobs/#"})
    EXPECT_THAT(RefusalOf(&scene, "ann", filter), testing::EndsWith("to $share/g/jobs/#"));
  EXPECT_THAT(RefusalOf(&scene, "ann", "$queue/h"), testing::HasSubstr("queues list"));
}

TEST_F(DeclaredQueuesTest, OnlyAClientThatMayJoinTheQueueLearnsItsFilter) {
  streams::StreamScene scene(Declaring({}));
  scene.node().SetRules(
      *auth::ParseRules("acl.yaml", "rules: [{allow: all, users: [ann], topics: [jobs/#]}]"));
  EXPECT_THAT(RefusalOf(&scene, "ann", "$share/g/#"), testing::HasSubstr("jobs/#"));
  EXPECT_THAT(RefusalOf(&scene, "eve", "$share/g/#"), testing::EndsWith("has another filter"));
}

TEST_F(DeclaredQueuesTest, OtherGroupsAreGrantedAndMqtt3GetsItsOnlyErrorCode) {
  Transcript t(Declaring({}));
  t.Play(R"(
    w> connect v311
    w< connack
    w> subscribe 1 $share/g/# $queue/h $share/h/jobs/# $queue/a/b $queue/+ $share/$queue/h
    w< suback 1 0x80 0x80 0x00 0x00 0x00 0x00
  )");
}

TEST_F(DeclaredQueuesTest, NoNameIsRefusedWhileTheCatalogMayHaveMoreQueues) {
  Transcript t(Declaring({}));
  t.node().Redefine([](Definitions* all) { all->has_all_queues = false; });
  t.Play(R"(
    w> connect
    w< connack
    w> subscribe 1 $queue/stored
    w< suback 1 0x00
  )");
}

TEST_F(DeclaredQueuesTest, AfterAChangeOfFromOnlyAWorkerThatHasFollowedKeepsTheOldFilter) {
  streams::StreamScene scene(Declaring({}));
  StreamClient worker(&scene.node(), {.id = "w", .durable = true});
  scene.Connect(&worker);
  EXPECT_EQ(scene.Subscribe(&worker, "$share/g/jobs/#"), 2);
  queues_[0].from = "new/#";
  scene.node().Redefine([this](Definitions* all) { all->queues = queues_; });
  worker.Drop();
  scene.node().Crash();
  scene.Connect(&worker);
  EXPECT_EQ(scene.Subscribe(&worker, "$share/g/jobs/#"), 2);
  EXPECT_THAT(RefusalOf(&scene, "ann", "$share/g/jobs/#"), testing::EndsWith("$share/g/new/#"));
  scene.Publish({"new/a", 3});
  EXPECT_EQ(scene.ReadNumbers(&worker), Numbers(1, 3));
}

}  // namespace
}  // namespace skein::shard::groups

// A PUBACK that belongs to an earlier connection ends no other message.
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tests/unit/shard/crew.h"

namespace skein::shard::publish {
namespace {

NodeOptions TwoCopiesOfAQueue() {
  return {.nodes = 3, .copies = 2, .queues = {{"g", "jobs/#"}}};
}

void MoveSessionOf(const std::string& name, Crew* crew) {
  Node& node = crew->node();
  const session::PartitionId partition = node.PartitionOf((*crew)[name].id);
  const auto heir = static_cast<NodeNumber>((node.OwnerOf(partition) + 1) % node.nodes());
  node.Give(partition, heir);
  crew->RunUntil([&] { return node.OwnerOf(partition) == heir; });
}

void AcknowledgeLate(const std::vector<PacketId>& ids, const std::string& name, Crew* crew) {
  for (const PacketId id : ids) {
    crew->node().Feed((*crew)[name].link,
                      testing_support::EncodeClientAck(mqtt::PacketType::kPuback, id));
  }
  crew->Serve();
}

// The worker "slow" loses its connection during job 1, which another worker does. It returns, gets
// job 2, acknowledges job 1, and stops. Job 2 has to return to the group.
void ExpectSecondJobSurvives(Crew* crew, const std::function<void()>& interrupt) {
  Crew::Worker& slow = (*crew)["slow"];
  slow.appetite = 0;
  crew->Join("slow");
  crew->Publish(1);
  crew->RunUntil([&] { return slow.packet_ids.size() == 1; });
  interrupt();
  crew->Join("other");
  crew->Finish(1);
  crew->Leave("other");
  crew->Join("slow");
  crew->Publish(1);
  crew->RunUntil([&] { return slow.packet_ids.size() == 2; });
  AcknowledgeLate({slow.packet_ids.at(0)}, "slow", crew);
  crew->Leave("slow");
  crew->Connect("other");
  crew->Finish(2);
}

TEST(PacketIdsTest, ALatePubackAfterAReconnectEndsNoJob) {
  for (const bool durable : {true, false}) {
    SCOPED_TRACE(durable);
    Crew crew(TwoCopiesOfAQueue());
    crew["slow"].durable = durable;
    ExpectSecondJobSurvives(&crew, [&] { crew.Leave("slow"); });
  }
}

TEST(PacketIdsTest, ALatePubackAfterAMoveEndsNoJob) {
  Crew crew(TwoCopiesOfAQueue());
  ExpectSecondJobSurvives(&crew, [&] { MoveSessionOf("slow", &crew); });
}

TEST(PacketIdsTest, ALatePubackAfterACrashEndsNoJob) {
  Crew crew(TwoCopiesOfAQueue());
  ExpectSecondJobSurvives(&crew, [&] { crew.node().Crash(); });
}

TEST(PacketIdsTest, TheyKeepCountingThroughReconnectsMovesAndRestarts) {
  Crew crew({.nodes = 3, .copies = 2});
  crew.Join("device", "jobs/#");
  const std::vector<std::function<void()>> interruptions = {
      [] {},  // the next connection takes over
      [&] { crew.Leave("device"); },
      [&] { MoveSessionOf("device", &crew); },
      [&] {
        crew.Leave("device");
        crew.node().Crash();
      },
  };
  crew.Publish(1);
  for (const auto& interrupt : interruptions) {
    interrupt();
    crew.Connect("device");
    crew.Publish(1);
    crew.Run(100);
  }
  EXPECT_EQ(crew["device"].packet_ids, (std::vector<PacketId>{1, 2, 3, 4, 5}));
}

// No record has the ids of messages that a prompt subscriber has acknowledged, nor those of the
// messages that were sent just before the crash.
TEST(PacketIdsTest, AfterACrashTheySkipThoseThatNoRecordHas) {
  for (const int acknowledged : {0, 20'000}) {
    SCOPED_TRACE(acknowledged);
    Crew crew({.limits = {}});
    Crew::Worker& device = crew["device"];
    device.window = 100;
    crew.Join("device", "jobs/#");
    crew.Publish(acknowledged);
    crew.Finish(static_cast<size_t>(acknowledged));
    device.appetite = 0;
    device.packet_ids.clear();
    for (size_t crashes = 1; crashes <= 2; ++crashes) {
      crew.node().disk_runs = false;
      crew.Publish(5);
      ASSERT_EQ(device.packet_ids.size(), 5 * crashes) << "no delivery waits for the disk";
      crew.node().disk_runs = true;
      crew.node().Crash();
      crew.Connect("device");
    }
    const std::vector<PacketId> outstanding = device.packet_ids;
    EXPECT_EQ(std::set<PacketId>(outstanding.begin(), outstanding.end()).size(), 10);
    crew.Publish(50);
    AcknowledgeLate(outstanding, "device", &crew);
    EXPECT_EQ(crew.node().session(device.id)->outbound().in_flight(), 50);
  }
}

}  // namespace
}  // namespace skein::shard::publish

#include "cluster/transition/stranding.h"

#include <gtest/gtest.h>

#include "broker/shard/publish/hint_target.h"

namespace skein::cluster {
namespace {

constexpr TimeMs kStartedAt = 1'000'000;

session::SessionImage Stored(std::string client_id, session::PartitionId partition,
                             uint64_t messages) {
  session::SessionImage image;
  image.key = {partition, 1};
  image.client_id = std::move(client_id);
  image.expiry_seconds = 60;
  image.disconnected_at = kStartedAt - 1'000;
  image.queued_messages = messages;
  return image;
}

session::SessionImage OutboxFor(session::PartitionId target, uint64_t messages) {
  return Stored(shard::publish::HintTarget{target}.ClientId(), 1, messages);
}

// Partition 1 goes to another node.
Stranding Growing() {
  return {{kThisNode, kThisNode}, {kThisNode, "b"}, kStartedAt};
}

TEST(StrandingTest, CountsOnlyTheSessionsOfPartitionsThatLeave) {
  Stranding stranding = Growing();
  stranding.Add(Stored("stays", 0, 5));
  EXPECT_FALSE(stranding.any());
  EXPECT_TRUE(stranding.in_use());
  stranding.Add(Stored("idle", 1, 0));
  EXPECT_TRUE(stranding.any()) << "its subscriptions were acknowledged";
  stranding.Add(Stored("pump", 1, 1));
  EXPECT_EQ(stranding.Describe(), "2 sessions with 1 queued message");
  EXPECT_EQ(stranding.to_end().size(), 2U);
  EXPECT_EQ(stranding.DescribeTaken(), "");
}

TEST(StrandingTest, AConfiguredQueueCountsOnlyWithMessages) {
  Stranding stranding = Growing();
  stranding.Add(Stored("$connector/crm", 1, 0));
  EXPECT_FALSE(stranding.any());
  EXPECT_EQ(stranding.to_end().size(), 1U);
  stranding.Add(Stored("$connector/crm/dead", 1, 2));
  stranding.Add(Stored("$queue/jobs", 1, 3));
  EXPECT_EQ(stranding.Describe(),
            "0 sessions with 0 queued messages, and 5 messages in 2 declared or connector queues");
}

TEST(StrandingTest, ASessionThatIsOverCountsOnlyForItsJobs) {
  Stranding stranding = Growing();
  session::SessionImage expired = Stored("expired", 1, 2);
  expired.expiry_seconds = 1;
  session::SessionImage transient = Stored("transient", 1, 0);
  transient.expiry_seconds = 0;
  stranding.Add(expired);
  stranding.Add(transient);
  stranding.Add(Stored(std::string("\0given", 6), 1, 9));
  EXPECT_FALSE(stranding.in_use());
  expired.subscriptions.push_back({"$share/g/jobs", {}});
  transient.queued_messages = 1;
  stranding.Add(expired);
  stranding.Add(transient);
  EXPECT_EQ(stranding.Describe(), "2 sessions with 3 queued messages");
}

TEST(StrandingTest, AnOutboxCountsIfItsTargetGetsAnotherOwner) {
  Stranding stranding({kThisNode, "b", "b"}, {kThisNode, "b", "c"}, kStartedAt);
  stranding.Add(OutboxFor(1, 7));
  EXPECT_FALSE(stranding.any());
  stranding.Add(OutboxFor(2, 3));
  EXPECT_EQ(stranding.Describe(),
            "0 sessions with 0 queued messages, and 3 messages in the outbox");
}

TEST(StrandingTest, AnOutboxForItselfShowsThatAnUnknownListHasShrunk) {
  Stranding stranding({}, {kThisNode, "b"}, kStartedAt);
  stranding.Add(OutboxFor(1, 1));
  EXPECT_FALSE(stranding.any());
  stranding.Add(OutboxFor(0, 1));
  EXPECT_TRUE(stranding.any());
}

TEST(StrandingTest, NamesTheNodesWhosePartitionsItTakes) {
  const Stranding stranding({"c", "b", "d"}, {kThisNode, kThisNode, "e"}, kStartedAt);
  EXPECT_EQ(stranding.DescribeTaken(), "any sessions in the 2 partitions that b, c served");
}

}  // namespace
}  // namespace skein::cluster

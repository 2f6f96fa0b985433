#include "broker/shard/topology/recent_writes.h"

#include <gtest/gtest.h>

#include <string>

#include "storage/memory/retained_store.h"

namespace skein::shard {
namespace {

mqtt::MessagePtr Write(const std::string& topic, const std::string& payload, TimeMs at) {
  return mqtt::Message::Make({.topic = topic, .payload = payload, .received_at = at});
}

class RecentWritesTest : public ::testing::Test {
 protected:
  void Add(const std::string& topic, TimeMs at) { recent_.Add(*Write(topic, "value", at), {}); }
  RecentWrites::Topics Since(TimeMs since) const { return recent_.Since(since); }
  RecentWrites& recent() { return recent_; }

 private:
  RecentWrites recent_;
};

TEST_F(RecentWritesTest, AProcessBeginsWithTheNewestWritesOfItsStore) {
  storage::MemoryRetainedStore store({.max_retained_bytes = 1u << 30});
  const std::string long_name(60'000, 't');
  for (TimeMs at = 1; at <= 200; ++at)
    store.Merge(Write(std::to_string(at % 7) + long_name + std::to_string(at), "value", at), 0);
  store.Merge(Write("removed", "", 300), 0);
  EXPECT_EQ(recent().Restore(&store), 300);
  Add("later", 400);
  EXPECT_EQ(recent().Restore(&store), 300);
  EXPECT_EQ(Since(101).last.size(), 102U);
  EXPECT_TRUE(Since(101).whole);
  EXPECT_FALSE(Since(1).whole);
  EXPECT_EQ(Since(300).last.at("removed").qos, Qos::kAtLeastOnce);
}

TEST_F(RecentWritesTest, TheOldestWriteGivesWayAtTheBound) {
  const std::string long_name(60'000, 't');
  for (size_t bytes = 0; bytes <= RecentWrites::kMostBytes; bytes += long_name.size())
    Add(long_name + std::to_string(bytes), 1'000);
  EXPECT_FALSE(Since(1'000).last.contains(long_name + "0"));
  EXPECT_FALSE(Since(1'000).whole);
  EXPECT_TRUE(Since(1'001).whole);
}

TEST_F(RecentWritesTest, AWriteThatIsLearntLatePushesOutNoOther) {
  const std::string long_name(60'000, 't');
  Add("recent", 2'000);
  for (size_t bytes = 0; bytes <= RecentWrites::kMostBytes; bytes += long_name.size())
    recent().AddIfRoom(*Write(long_name + std::to_string(bytes), "value", 1'000), {});
  EXPECT_TRUE(Since(1'000).last.contains("recent"));
  EXPECT_TRUE(Since(1'000).last.contains(long_name + "0"));
  EXPECT_FALSE(Since(1'000).whole);
  EXPECT_TRUE(Since(1'001).whole);
}

TEST_F(RecentWritesTest, TheNewestWriteCounts) {
  Add("one", 1'000);
  Add("one", 1'001);
  Add("two", 1'001);
  Add("two", 1'000);
  const RecentWrites::Topics topics = Since(1);
  EXPECT_EQ(topics.last.at("one").at, 1'001);
  EXPECT_EQ(topics.last.at("two").at, 1'001);
}

}  // namespace
}  // namespace skein::shard

#include "broker/shard/topology/recent_writes.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

namespace skein::shard {
namespace {

class RecentWritesTest : public ::testing::Test {
 protected:
  void Add(const std::string& topic, TimeMs at, uint32_t client_hash = 0) {
    mqtt::Message::Init init{.topic = topic, .payload = "value", .received_at = at};
    init.client_hash = client_hash;
    recent_.Add(*mqtt::Message::Make(init), {});
  }
  RecentWrites::Topics Since(TimeMs since) const { return recent_.Since(since); }

 private:
  RecentWrites recent_;
};

TEST_F(RecentWritesTest, OldWritesAreForgottenOrNotTaken) {
  Add("a", 1'000);
  Add("b", 1'001);
  Add("c", 1'001 + RecentWrites::kKeptMs);
  Add("d", 1'000);
  const RecentWrites::Topics topics = Since(1);
  EXPECT_EQ(topics.last.size(), 2U);
  EXPECT_TRUE(topics.last.contains("b") && topics.last.contains("c"));
}

TEST_F(RecentWritesTest, TheOldestWriteGivesWayAtTheBound) {
  const std::string long_name(60'000, 't');
  for (size_t bytes = 0; bytes <= RecentWrites::kMostBytes; bytes += long_name.size())
    Add(long_name + std::to_string(bytes), 1'000);
  EXPECT_FALSE(Since(1'000).last.contains(long_name + "0"));
  EXPECT_FALSE(Since(1'000).whole);
  EXPECT_TRUE(Since(1'001).whole);
}

TEST_F(RecentWritesTest, TheNewestWriteCountsAndASecondClientContestsIt) {
  Add("one", 1'000, 7);
  Add("one", 1'001, 7);
  Add("two", 1'001, 7);
  Add("two", 1'000, 8);
  const RecentWrites::Topics topics = Since(1);
  EXPECT_EQ(topics.last.at("one").at, 1'001);
  EXPECT_FALSE(topics.last.at("one").contested);
  EXPECT_EQ(topics.last.at("two").at, 1'001);
  EXPECT_TRUE(topics.last.at("two").contested);
}

}  // namespace
}  // namespace skein::shard

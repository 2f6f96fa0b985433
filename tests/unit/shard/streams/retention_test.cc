// When a stream's oldest messages go, and who hears of it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/shard/streams/stream_scene.h"

namespace skein::shard::streams {
namespace {

TEST(StreamRetentionTest, TheSizeStaysNearMaxBytesAlsoAfterACrash) {
  StreamScene scene(WithStream(200'000));
  for (int round = 0; round < 3; ++round) {
    scene.Publish({"t/a", 401});
    EXPECT_LE(scene.stream().stored.bytes, 200'000U);
    EXPECT_GT(scene.stream().stored.bytes, 190'000U);
    scene.node().Crash();
  }
  const auto kept = static_cast<int>(scene.stream().stored.messages);
  EXPECT_EQ(scene.Past("t/+"), Numbers(1'204 - kept, 1'203));
  EXPECT_THAT(scene.warnings(), testing::IsEmpty());
}

TEST(StreamRetentionTest, AMessageStaysForMaxAgeAndLittleLonger) {
  StreamScene scene(WithStream(1'000'000, 16));
  scene.Publish({"t/a", 3});
  scene.Pass(8'000);
  scene.Publish({"t/a", 3});
  scene.node().Crash();
  scene.Pass(7'900);
  EXPECT_EQ(scene.Past("t/+"), Numbers(1, 6));
  scene.Pass(1'400);
  EXPECT_EQ(scene.Past("t/+"), Numbers(4, 6));
  scene.Pass(8'000);
  EXPECT_EQ(scene.stream().stored.bytes, 0U);
  scene.Publish({"t/a", 1});
  EXPECT_EQ(scene.Past("t/+"), Numbers(7, 7));
}

TEST(StreamRetentionTest, TheLastMessagesBeforeACrashGiveTheirBytesBack) {
  StreamScene scene(WithStream(1'000'000, 16));
  scene.Publish({"t/a", 3});
  const uint64_t bytes_of_three = scene.stream().stored.bytes;
  scene.node().Crash();
  scene.Pass(8'000);
  scene.Publish({"t/a", 3});
  scene.Pass(9'400);
  EXPECT_EQ(scene.Past("t/+"), Numbers(4, 6));
  EXPECT_EQ(scene.stream().stored.bytes, bytes_of_three);
}

TEST(StreamRetentionTest, AReaderThatWasPassedIsToldOnceHowManyItHasMissed) {
  StreamScene scene(WithStream(100'000));
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "latest");
  reader.Drop();
  scene.Publish({"t/a", 300});
  scene.Connect(&reader);
  const std::vector<StreamClient::Message> got = scene.ReadAll(&reader);
  ASSERT_EQ(got.size(), scene.stream().stored.messages);
  EXPECT_EQ(got[0].missed, std::to_string(300 - got.size()));
  EXPECT_EQ(got[1].missed, "");
  EXPECT_EQ(scene.node().core().streams().figures().at(0).readers_passed, 1U);
  EXPECT_THAT(scene.warnings(), testing::ElementsAre(testing::HasSubstr("stream.reader_passed")));
}

TEST(StreamRetentionTest, AReaderIsToldOfAStreamThatWasMadeAnew) {
  StreamScene scene(WithStream());
  StreamClient reader(&scene.node(), {.id = "r", .durable = true});
  scene.Publish({"t/a", 5});
  scene.Connect(&reader);
  scene.Subscribe(&reader, "t/a", "earliest");
  EXPECT_EQ(scene.ReadNumbers(&reader), Numbers(1, 5));
  reader.Drop();
  scene.Pass(1'000);
  session::Lsn lsn = {};
  scene.node().core().desk().EndSession("$stream/past", &lsn);
  scene.Publish({"t/a", 8});
  scene.Connect(&reader);
  const std::vector<StreamClient::Message> got = scene.ReadAll(&reader);
  ASSERT_EQ(got.size(), 8U);
  EXPECT_EQ(got[0].missed, "unknown");
}

TEST(StreamRetentionTest, AHigherBoundDropsNothingAndALowerOneHoldsAtOnce) {
  StreamScene scene(WithStream(400'000));
  scene.Publish({"t/a", 300});
  scene.node().Redefine([](Definitions* all) { all->streams[0].max_bytes = 800'000; });
  EXPECT_EQ(scene.stream().stored.messages, 300U);
  scene.node().Redefine([](Definitions* all) { all->streams[0].max_bytes = 100'000; });
  EXPECT_LE(scene.stream().stored.bytes, 100'000U);
  EXPECT_GT(scene.stream().stored.bytes, 85'000U);
}

TEST(StreamRetentionTest, ASharplyLowerBoundKeepsTheNewestMessages) {
  StreamScene scene(WithStream());
  scene.Publish({"t/a", 300});
  scene.node().Redefine([](Definitions* all) { all->streams[0].max_bytes = 100'000; });
  EXPECT_THAT(scene.Past("t/a"), testing::Contains(300));
}

TEST(StreamQuotaTest, AStreamGivesWayBeforeASmallerOrLargerQueueOfAnyShard) {
  for (const ShardId shard : {ShardId{0}, ShardId{1}}) {
    NodeOptions options = WithStream(1'000'000);
    options.shards = 2;
    options.limits.max_total_queued_bytes = 400'000;  // about 380 messages
    StreamScene scene(options);
    scene.Away({"d", "q", shard, "user"});
    scene.Publish({"t/a", 500});
    EXPECT_GT(scene.stream().stored.messages, 250U);
    EXPECT_EQ(scene.Publish({"q", 280}), Numbers(501, 780));
    EXPECT_LE(scene.Used(), 400'000U);
    EXPECT_THAT(scene.Past("t/a"), testing::Contains(500));
    EXPECT_EQ(scene.Drain("d"), Numbers(501, 780));
  }
}

TEST(StreamQuotaTest, AStreamMakesNoNodeRefusePublishes) {
  NodeOptions options = WithStream(1'000'000);
  options.limits.max_total_queued_bytes = 400'000;
  options.limits.when_node_full = WhenFull::kRefuse;
  StreamScene scene(options);
  scene.Away({"d", "q", 0, "user"});
  scene.Publish({"t/a", 500});
  EXPECT_EQ(scene.Publish({"q", 280}), Numbers(501, 780));
  EXPECT_THAT(scene.Past("t/a"), testing::Contains(500));
}

}  // namespace
}  // namespace skein::shard::streams

// Erasing the messages of a filter from a stream.
#include "broker/shard/streams/eraser.h"

#include <gtest/gtest.h>

#include "tests/unit/shard/streams/stream_scene.h"

namespace skein::shard::streams {
namespace {

class StreamEraserTest : public testing::Test {
 protected:
  explicit StreamEraserTest(uint32_t cluster_version = kNewestClusterVersion)
      : scene_([cluster_version] {
          NodeOptions options = WithStream(100'000'000, 3'600);
          options.cluster_version = cluster_version;
          return options;
        }()) {}

  Streams& streams() { return scene_.node().core().streams(); }
  Figures figures() { return streams().figures().at(0); }
  std::shared_ptr<const Erasure> Erase(const std::string& filter, bool dry_run = false) {
    auto erasure = streams().eraser().Begin({"past", filter, 1, dry_run});
    scene_.Pass(Streams::kTickMs);
    EXPECT_TRUE(streams().eraser().IsDone(*erasure));
    return erasure;
  }

  StreamScene scene_;
};

TEST_F(StreamEraserTest, OnlyTheFiltersMessagesGoAndTheyStayGoneAfterACrash) {
  scene_.Publish({"t/a", 2'500});
  scene_.Publish({"t/b", 3});
  scene_.Publish({"t/a", 2});
  const uint64_t bytes = figures().bytes;
  EXPECT_EQ(Erase("t/a", /*dry_run=*/true)->messages, 2'502U);
  EXPECT_EQ(figures().messages, 2'505U);
  const auto erasure = Erase("t/a");
  EXPECT_EQ(erasure->messages, 2'502U);
  EXPECT_EQ(erasure->next, 0U);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(scene_.Past("t/+"), Numbers(2'501, 2'503));
    EXPECT_EQ(figures().messages, 3U);
    EXPECT_EQ(figures().bytes, bytes - erasure->bytes);
    scene_.node().Crash();
    scene_.Pass(1'000);
  }
  EXPECT_EQ(Erase("t/a")->messages, 0U);
}

TEST_F(StreamEraserTest, OverlappingErasuresEraseEachMessageOnce) {
  scene_.Publish({"t/a", 5});
  const auto first = streams().eraser().Begin({"past", "t/a"});
  EXPECT_EQ(Erase("t/+")->messages + first->messages, 5U);
  EXPECT_EQ(figures().messages, 0U);
  EXPECT_EQ(figures().bytes, 0U);
}

TEST_F(StreamEraserTest, AReaderPassesErasedMessagesAndRetentionForgetsThem) {
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  scene_.Connect(&reader);
  scene_.Subscribe(&reader, "t/+", "earliest");
  reader.Drop();
  scene_.Publish({"t/a", 3});
  scene_.Publish({"t/b", 1});
  Erase("t/a");
  scene_.Publish({"t/a", 1});
  scene_.Connect(&reader);
  EXPECT_EQ(scene_.ReadNumbers(&reader), Numbers(4, 5));
  for (int hour = 0; hour < 2; ++hour) {
    scene_.node().Advance(3'600'000);
    scene_.Pass(1'000);
  }
  scene_.Publish({"t/a", 1});
  EXPECT_EQ(figures().messages, 1U);
}

class StreamEraserBeforeFinalizeTest : public StreamEraserTest {
 protected:
  StreamEraserBeforeFinalizeTest() : StreamEraserTest(kOldestClusterVersion) {}
};

TEST_F(StreamEraserBeforeFinalizeTest, ItIsRefused) {
  scene_.Publish({"t/a", 1});
  EXPECT_TRUE(absl::IsFailedPrecondition(Erase("t/a")->status));
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 1));
}

}  // namespace
}  // namespace skein::shard::streams

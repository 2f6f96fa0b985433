// A replay refills one queue from a stream.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/shard/streams/stream_scene.h"

namespace skein::shard::streams {
namespace {

class StreamReplayTest : public testing::Test {
 protected:
  // The queues come later than the messages.
  void SetUp() override {
    scene_.Publish({"t/a", 100});
    scene_.node().Advance(1'000);
    middle_ = scene_.node().now();
    scene_.Publish({"t/a", 100});
    scene_.Publish({"t/b", 10});
    scene_.node().Redefine([](Definitions* all) {
      all->queues = {{.name = "jobs", .from = "t/a", .max_messages = 20},
                     {.name = "other", .from = "t/+"},
                     {.name = "foreign", .from = "x"}};
    });
    scene_.Pass(1'000);
  }
  absl::Status Begin(const std::string& target, session::StreamReader::Replay period = {}) {
    session::StreamReader replay = session::ReaderOf("past");
    replay.replay = period;
    absl::Status status = streams().SetReplay(target, replay);
    scene_.node().Settle();
    return status;
  }
  std::vector<int> Work() {
    scene_.Listen({"worker", "$share/jobs/t/a", 0, "", false});
    return scene_.Drain("worker");
  }
  Streams& streams() { return scene_.node().core().streams(); }
  uint64_t Waiting(const char* queue) { return scene_.node().session(queue)->waiting_messages(); }

  StreamScene scene_{WithStream()};
  TimeMs middle_ = 0;
};

TEST_F(StreamReplayTest, WaitsWhileItsTargetIsFullAndReachesNobodyElse) {
  scene_.Listen({"live", "t/+", 0, "", false});
  ASSERT_TRUE(Begin("$queue/jobs").ok());
  EXPECT_EQ(Waiting("$queue/jobs"), 10U);
  EXPECT_EQ(Work(), Numbers(1, 200));
  EXPECT_THAT(streams().readers().replays(), testing::IsEmpty());
  EXPECT_EQ(Waiting("$queue/other"), 0U);
  EXPECT_THAT(scene_.Drain("live"), testing::IsEmpty());
  EXPECT_EQ(scene_.stream().stored.messages, 210U);
}

TEST_F(StreamReplayTest, KeepsToItsPeriod) {
  ASSERT_TRUE(Begin("$queue/jobs", {.since = middle_}).ok());
  EXPECT_EQ(Work(), Numbers(101, 200));
  ASSERT_TRUE(Begin("$queue/jobs", {.until = middle_ - 1}).ok());
  EXPECT_EQ(scene_.Drain("worker"), Numbers(1, 100));
}

TEST_F(StreamReplayTest, GoesOnAfterACrash) {
  ASSERT_TRUE(Begin("$queue/jobs").ok());
  scene_.node().Crash();
  scene_.Pass(1'000);
  EXPECT_EQ(Work(), Numbers(1, 200));
}

TEST_F(StreamReplayTest, StaysCancelledAfterACrash) {
  ASSERT_TRUE(Begin("$queue/jobs").ok());
  EXPECT_TRUE(streams().SetReplay("$queue/jobs", session::ReaderOf("past")).ok());
  scene_.node().Settle();
  scene_.node().Crash();
  scene_.Pass(1'000);
  EXPECT_EQ(Work(), Numbers(1, 10));
}

TEST_F(StreamReplayTest, IsRefusedWhereItCannotWork) {
  EXPECT_TRUE(absl::IsNotFound(Begin("$queue/none")));
  EXPECT_TRUE(absl::IsFailedPrecondition(Begin("$queue/foreign")));
  ASSERT_TRUE(Begin("$queue/jobs").ok());
  EXPECT_TRUE(absl::IsFailedPrecondition(Begin("$queue/jobs")));
}

}  // namespace
}  // namespace skein::shard::streams

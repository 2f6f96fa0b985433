// Which of several streams serves a reader.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/shard/streams/stream_scene.h"

namespace skein::shard::streams {
namespace {

class StreamChoiceTest : public testing::Test {
 protected:
  void Declare(const std::string& name, const std::string& from, uint32_t max_age_seconds = 0) {
    scene_.node().Advance(1'000);
    scene_.node().Redefine([&](Definitions* all) {
      all->streams.insert(all->streams.begin(), {name, {from}, max_age_seconds, 200'000'000});
    });
    scene_.Pass(1'000);
  }
  std::vector<int> ReadOn(StreamClient* reader) {
    scene_.Pass(1'000);
    return scene_.ReadNumbers(reader);
  }

  StreamScene scene_{WithStream(100'000'000, 3'600)};
};

TEST_F(StreamChoiceTest, AShorterStreamHidesNoPast) {
  scene_.Publish({"t/a", 3});
  Declare("debug", "t/#", 60);
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 3));
}

TEST_F(StreamChoiceTest, ALongerStreamHidesNoPastAndServesOnceItHasMore) {
  scene_.Publish({"t/a", 3});
  Declare("longer", "t/+");
  scene_.Publish({"t/b", 2});
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 3));
  EXPECT_EQ(scene_.Past("t/+", "24h"), Numbers(1, 5));
  for (int hour = 0; hour < 2; ++hour) {
    scene_.node().Advance(3'600'000);
    scene_.Pass(1'000);
  }
  scene_.Publish({"t/b", 1});
  EXPECT_EQ(scene_.Past("t/+", "24h"), Numbers(4, 6));
}

TEST_F(StreamChoiceTest, TheOnlyStreamServesAWiderFilter) {
  scene_.Publish({"t/a", 2});
  scene_.Publish({"t/b", 1});
  EXPECT_EQ(scene_.Past("#"), Numbers(1, 3));
  EXPECT_EQ(scene_.Past("+/a/#"), Numbers(1, 2));
}

TEST_F(StreamChoiceTest, AFilterWhosePartsNoStreamUnitesIsRefused) {
  Declare("other", "u/+");
  StreamClient reader(&scene_.node(), {.id = "r"});
  scene_.Connect(&reader);
  EXPECT_EQ(scene_.Subscribe(&reader, "+/a", "1h"), 0x8F);
}

TEST_F(StreamChoiceTest, AWiderStreamHidesNoPastOfANarrowerOne) {
  scene_.Publish({"t/a", 300});
  Declare("wider", "+/+");
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 300));
  scene_.Publish({"u/a", 2});
  scene_.Publish({"t/a", 2});
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 304));
  EXPECT_EQ(scene_.Past("$stream/wider/+/a"), Numbers(301, 304));
}

TEST_F(StreamChoiceTest, ReadersChangeToAWiderStreamWithoutAGapOrARepetition) {
  StreamClient online(&scene_.node(), {.id = "online"});
  StreamClient offline(&scene_.node(), {.id = "offline", .durable = true});
  scene_.Publish({"t/a", 2});
  for (StreamClient* const reader : {&online, &offline}) {
    scene_.Connect(reader);
    scene_.Subscribe(reader, "+/a", "earliest");
    EXPECT_EQ(scene_.ReadNumbers(reader), Numbers(1, 2));
  }
  offline.Drop();
  scene_.Publish({"t/a", 2});
  EXPECT_EQ(ReadOn(&online), Numbers(3, 4));
  Declare("wider", "+/+");
  scene_.Publish({"u/a", 2});
  scene_.Publish({"t/a", 2});
  EXPECT_EQ(ReadOn(&online), Numbers(5, 8));
  scene_.node().Crash();
  scene_.Connect(&offline);
  EXPECT_EQ(ReadOn(&offline), Numbers(3, 8));
}

}  // namespace
}  // namespace skein::shard::streams

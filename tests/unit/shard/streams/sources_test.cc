// Which streams serve a reader.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <random>

#include "broker/routing/topic.h"
#include "broker/shard/publish/moving_topics.h"
#include "broker/shard/streams/sources.h"
#include "tests/unit/shard/streams/stream_scene.h"

namespace skein::shard::streams {
namespace {

using testing::ElementsAre;

class StreamSourcesTest : public testing::Test {
 protected:
  explicit StreamSourcesTest(uint32_t cluster_version = kNewestClusterVersion)
      : scene_([cluster_version] {
          NodeOptions options = WithStream(100'000'000, 3'600);
          options.cluster_version = cluster_version;
          return options;
        }()) {}

  // Replaces a stream with that name. Without filters, it only removes it.
  void Declare(const std::string& name, const std::vector<std::string>& from,
               uint32_t max_age_seconds = 0) {
    scene_.node().Advance(1'000);
    scene_.node().Redefine([&](Definitions* all) {
      DeclaredStream stream{name, from, max_age_seconds, 200'000'000};
      if (const DeclaredStream* const old = FindStream(all->streams, name); old && remembers_) {
        stream.former = old->former;
        stream.former.push_back({old->from, scene_.node().core().state().env.now - early_ms_});
      }
      std::erase_if(all->streams, [&](const DeclaredStream& each) { return each.name == name; });
      if (!from.empty()) all->streams.insert(all->streams.begin(), stream);
    });
    scene_.Pass(1'000);
  }
  void Publish(const std::string& topic, int count) {
    scene_.node().Advance(10);
    scene_.Publish({topic, count});
  }
  void PassTwoHours() {
    for (int hour = 0; hour < 2; ++hour) {
      scene_.node().Advance(3'600'000);
      scene_.Pass(1'000);
    }
  }
  void Begin(StreamClient* reader, const std::string& filter) {
    scene_.Connect(reader);
    EXPECT_EQ(scene_.Subscribe(reader, filter, "earliest"), 1);
  }
  std::vector<int> ReadOn(StreamClient* reader) {
    if (!reader->open()) scene_.Connect(reader);
    scene_.Pass(1'000);
    return scene_.ReadNumbers(reader);
  }

  StreamScene scene_;
  bool remembers_ = true;  // the catalog has the former filters
  TimeMs early_ms_ = 0;    // from an edit's time until the node has it
};

TEST_F(StreamSourcesTest, AShorterStreamHidesNoPast) {
  Publish("t/a", 3);
  Declare("debug", {"t/#"}, 60);
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 3));
}

TEST_F(StreamSourcesTest, ALongerStreamHidesNoPastAndServesOnceItHasMore) {
  Publish("t/a", 3);
  Declare("longer", {"t/+"});
  Publish("t/b", 2);
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 3));
  EXPECT_EQ(scene_.Past("t/+", "24h"), Numbers(1, 5));
  PassTwoHours();
  Publish("t/b", 1);
  EXPECT_EQ(scene_.Past("t/+", "24h"), Numbers(4, 6));
}

TEST_F(StreamSourcesTest, TheOnlyStreamServesAWiderFilter) {
  Publish("t/a", 2);
  Publish("t/b", 1);
  EXPECT_EQ(scene_.Past("#"), Numbers(1, 3));
  EXPECT_EQ(scene_.Past("+/a/#"), Numbers(1, 2));
}

TEST_F(StreamSourcesTest, SeveralStreamsServeTheirPartsInTheOrderOfTime) {
  Publish("t/a", 300);
  Declare("other", {"u/+"});
  for (int round = 0; round < 5; ++round) {
    Publish("u/a", 100);
    Publish("t/a", 40);
  }
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 1'000));
  Declare("both", {"+/+"});
  Publish("v/a", 1);
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 1'001));
}

TEST_F(StreamSourcesTest, WhereFiltersCrossTheOlderStreamServes) {
  Publish("t/a", 2);
  Declare("crossing", {"+/a"});
  Publish("u/a", 1);
  Publish("t/a", 1);
  Publish("t/b", 1);
  EXPECT_EQ(scene_.Past("#"), Numbers(1, 5));
}

TEST_F(StreamSourcesTest, AStreamThatGainsAFilterHidesNoPastOfIt) {
  Publish("t/a", 2);
  Declare("other", {"u/+"});
  Publish("u/a", 2);
  Declare("past", {"t/+", "u/+"});
  Publish("u/a", 1);
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 5));
}

TEST_F(StreamSourcesTest, AStreamThatHasEverythingIsReadOnce) {
  Declare("all", {"+/+", "x/y/z"});
  Publish("x/y/z", 1);
  Publish("t/a", 1);
  StreamClient reader(&scene_.node(), {.id = "r"});
  Begin(&reader, "#");
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 2));
  std::map<std::string, size_t> readers;
  for (const Figures& each : scene_.node().core().streams().figures())
    readers[each.name] = each.readers;
  EXPECT_THAT(readers, ElementsAre(testing::Pair("all", 1), testing::Pair("past", 0)));
}

TEST_F(StreamSourcesTest, AWiderStreamHidesNoPastOfANarrowerOne) {
  Publish("t/a", 300);
  Declare("wider", {"+/+"});
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 300));
  Publish("u/a", 2);
  Publish("t/a", 2);
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 304));
  EXPECT_EQ(scene_.Past("$stream/wider/+/a"), Numbers(301, 304));
}

TEST_F(StreamSourcesTest, ReadersGetTheTopicsOfANewStreamWithoutAGapOrARepetition) {
  StreamClient online(&scene_.node(), {.id = "online"});
  StreamClient offline(&scene_.node(), {.id = "offline", .durable = true});
  Publish("t/a", 2);
  for (StreamClient* const reader : {&online, &offline}) {
    scene_.Connect(reader);
    scene_.Subscribe(reader, "+/a", "earliest");
    EXPECT_EQ(scene_.ReadNumbers(reader), Numbers(1, 2));
  }
  offline.Drop();
  Publish("t/a", 2);
  EXPECT_EQ(ReadOn(&online), Numbers(3, 4));
  Declare("wider", {"+/+"});
  Publish("u/a", 2);
  Publish("t/a", 2);
  EXPECT_EQ(ReadOn(&online), Numbers(5, 8));
  scene_.node().Crash();
  scene_.Connect(&offline);
  EXPECT_EQ(ReadOn(&offline), Numbers(3, 8));
}

TEST_F(StreamSourcesTest, AReaderThatRetentionPassesGoesOnInAStreamThatHasMore) {
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "t/a");
  reader.Drop();
  Declare("longer", {"t/+"});
  Publish("t/a", 3);
  PassTwoHours();
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 4));
}

TEST_F(StreamSourcesTest, AReaderFollowsTopicsThatMoveToAnotherStream) {
  Declare("past", {"t/+", "u/+"});
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "+/a");
  reader.Drop();
  Publish("u/a", 2);
  Declare("past", {"t/+"});
  Declare("other", {"u/+"});
  Publish("u/a", 1);
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 4));
}

TEST_F(StreamSourcesTest, TheSuccessorOfARemovedStreamRepeatsOnlyTheLastMillisecond) {
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "t/a");
  Declare("next", {"t/+"});
  Publish("t/a", 5);
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 6));
  Declare("past", {});
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(6, 7));
}

// The stream goes before it has shown a message that the wider one has already passed over.
TEST_F(StreamSourcesTest, AWiderStreamGivesWhatARemovedOneHadNotGivenYet) {
  Publish("t/a", 1);
  Declare("wider", {"+/+"});
  StreamClient reader(&scene_.node(), {.id = "r"});
  Begin(&reader, "+/a");
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 1));
  session::StreamReader adapted = scene_.node().session("r")->readers().front();
  ASSERT_EQ(adapted.sources.size(), 2U);
  const TimeMs reached = adapted.sources.front().reached;
  Declare("past", {});
  EXPECT_EQ(AdaptSources(scene_.node().core().state().env, &adapted), Adapted::kReplaced);
  ASSERT_EQ(adapted.sources.size(), 2U);
  EXPECT_EQ(adapted.sources.front().stream, "wider");
  EXPECT_THAT(adapted.sources.front().filters, ElementsAre("t/a"));
  EXPECT_EQ(adapted.sources.front().position, session::StreamPosition{.since = reached});
  Publish("t/a", 1);
  Publish("u/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(2, 3));
}

TEST_F(StreamSourcesTest, AReaderIsToldOnceThatItsStreamHasGivenUpATopic) {
  remembers_ = false;
  Publish("t/a", 1);
  Declare("wider", {"+/+"});
  StreamClient reader(&scene_.node(), {.id = "r"});
  Begin(&reader, "+/a");
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 1));
  for (const char* const missed : {"unknown", ""}) {
    Declare("past", {"t/b", std::string("t/c") + missed});
    Publish("t/a", 1);
    const std::vector<StreamClient::Message> got = scene_.ReadAll(&reader);
    ASSERT_EQ(got.size(), 1U);
    EXPECT_EQ(got[0].missed, missed);
  }
}

TEST_F(StreamSourcesTest, ReplacingAFilterByAWiderOneHidesNoPast) {
  Publish("t/a", 1);
  Declare("wider", {"+/+"});
  Publish("u/a", 100);
  Declare("past", {"+/+"});
  Publish("u/a", 1);
  EXPECT_EQ(scene_.Past("+/a"), Numbers(1, 102));
}

TEST_F(StreamSourcesTest, TopicsThatHaveMovedKeepTheirPast) {
  Publish("t/a", 2);
  Declare("next", {"t/a"});
  Publish("t/a", 2);
  Declare("past", {"t/b"});
  Publish("t/a", 2);
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 6));
  EXPECT_EQ(scene_.Past("#"), Numbers(1, 6));
  Declare("next", {"u/a"});
  EXPECT_EQ(scene_.Past("t/a"), Numbers(1, 6));
  EXPECT_EQ(scene_.Past("#", "latest"), std::vector<int>());
}

TEST_F(StreamSourcesTest, AStreamTakesATopicForAMomentAfterItHasMovedButNotAfterItIsDropped) {
  Declare("next", {"t/a"});
  Declare("past", {"u/+"});
  Publish("t/a", 1);
  Publish("t/b", 1);
  scene_.Pass(publish::kTopicMoveMs);
  Publish("t/a", 1);
  EXPECT_EQ(scene_.Past("$stream/past/t/+"), Numbers(1, 1));
  EXPECT_THAT(scene_.Past("t/+"), ElementsAre(1, 3));
}

TEST_F(StreamSourcesTest, ASecondSuccessorRepeatsNothingOfTheFirst) {
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "t/+");
  Declare("past", {"u/+"});
  Declare("next", {"t/a"});
  Publish("t/a", 2);
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 2));
  reader.Drop();
  Declare("next", {"t/+"});
  Publish("t/b", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(3, 3));
}

TEST_F(StreamSourcesTest, AnotherStreamFillsTheGapOfOneThatWasNarrowedForAWhile) {
  Publish("t/a", 1);
  Declare("other", {"t/+"});
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "t/+");
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 1));
  reader.Drop();
  Declare("past", {"t/b"});
  Publish("t/a", 100);
  Declare("past", {"t/+"});
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(2, 102));
  EXPECT_EQ(scene_.Past("t/+"), Numbers(1, 102));
}

TEST_F(StreamSourcesTest, ANodeThatLearnsOfEditsLateCausesNoGapAndNoRepeat) {
  early_ms_ = 1'005;  // the last message before each edit is younger than the edit
  Publish("t/a", 1);
  Declare("other", {"t/+"});
  for (const char* const from : {"u/+", "t/+", "u/+"}) {
    Publish("t/a", 2);
    Publish("t/a", 2);
    Declare("past", {from});
  }
  EXPECT_EQ(scene_.Past("t/+"), Numbers(1, 13));
}

TEST_F(StreamSourcesTest, AfterAMoveNeitherANewStreamNorTheOldOnesRemovalRepeatsAnything) {
  Publish("t/a", 1);
  Declare("next", {"t/+", "v/+"});
  Declare("past", {"u/+"});
  Publish("t/a", 2);
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "t/+");
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 3));
  reader.Drop();
  Declare("device", {"t/a"});
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(4, 4));
  reader.Drop();
  Declare("past", {});
  Publish("t/a", 1);
  EXPECT_EQ(ReadOn(&reader), Numbers(5, 5));
}

TEST_F(StreamSourcesTest, AReaderThatNamedItsStreamFollowsNoUnrelatedOne) {
  Declare("named", {"a/x", "a/y"});
  StreamClient reader(&scene_.node(), {.id = "r"});
  Begin(&reader, "$stream/named");
  Declare("named", {});
  scene_.ReadAll(&reader);
  EXPECT_FALSE(reader.open());
}

TEST_F(StreamSourcesTest, ASlowReaderOfSeveralStreamsKeepsTheOrder) {
  Declare("other", {"u/+"});
  for (int round = 0; round < 20; ++round)
    Publish(round % 2 == 0 ? "t/a" : "u/a", 3);
  StreamClient reader(&scene_.node(), {.id = "r", .window = 2});
  Begin(&reader, "+/a");
  for (int round = 0; round < 10; ++round) {
    scene_.Pass(4 * Readers::kHoldMs);
    reader.Read();
  }
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 60));
}

// Streams are declared, and gain and lose filters, while a durable reader comes and goes.
class AnyStreamsTest : public StreamSourcesTest, public testing::WithParamInterface<unsigned> {};

TEST_P(AnyStreamsTest, AReaderGetsEachKeptMessageOnceAndInOrder) {
  const std::vector<std::string> filters = {"t/a", "u/+", "+/a", "+/b", "v/#", "t/#", "#"};
  const std::vector<std::string> topics = {"t/a", "t/b", "u/a", "u/b", "v/a", "v/b", "t/a/x"};
  std::mt19937 random(GetParam());
  const auto any = [&random](const auto& of) { return of[random() % of.size()]; };
  const std::string filter = any(std::vector<std::string>{"#", "+/+", "+/a", "t/#"});
  std::map<std::string, std::vector<std::string>> streams = {{"past", {"t/+"}}};
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, filter);
  std::vector<int> expected;
  std::vector<int> got;
  for (int number = 1; number <= 40; ++number) {
    if (random() % 4 == 0) {
      const std::string name = any(std::vector<std::string>{"past", "b", "c", "d"});
      if (random() % 2 == 0) streams[name].clear();
      streams[name].push_back(any(filters));
      Declare(name, streams[name]);
    }
    const std::string topic = any(topics);
    Publish(topic, 1);
    const auto keeps = [&](const auto& each) {
      return routing::TopicMatchesAny(topic, each.second);
    };
    if (routing::TopicMatchesFilter(topic, filter) && std::ranges::any_of(streams, keeps))
      expected.push_back(number);
    if (random() % 8 != 0 && number != 40) continue;
    std::ranges::copy(ReadOn(&reader), std::back_inserter(got));
    reader.Drop();
    if (random() % 2 == 0) scene_.node().Crash();
  }
  EXPECT_EQ(got, expected);
  EXPECT_EQ(scene_.Past(filter), expected);
}

INSTANTIATE_TEST_SUITE_P(Seeds, AnyStreamsTest, testing::Range(1U, 41U));

class StreamSourcesBeforeFinalizeTest : public StreamSourcesTest {
 protected:
  StreamSourcesBeforeFinalizeTest() : StreamSourcesTest(kOldestClusterVersion) {}
};

TEST_F(StreamSourcesBeforeFinalizeTest, OneStreamServes) {
  Publish("t/a", 3);
  Declare("longer", {"t/+"});
  StreamClient reader(&scene_.node(), {.id = "r", .durable = true});
  Begin(&reader, "+/a");
  EXPECT_EQ(ReadOn(&reader), Numbers(1, 3));
  Declare("other", {"u/+"});
  reader.Drop();
  Publish("t/a", 1);
  scene_.node().Crash();
  EXPECT_EQ(ReadOn(&reader), Numbers(4, 4));
  EXPECT_EQ(scene_.Subscribe(&reader, "#", "1h"), 0x8F);
}

}  // namespace
}  // namespace skein::shard::streams

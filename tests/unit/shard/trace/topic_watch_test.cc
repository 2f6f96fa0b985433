#include "broker/shard/trace/topic_watch.h"

#include <gtest/gtest.h>

#include <string>

#include "broker/shard/trace/topic_watches.h"

namespace skein::trace {
namespace {

void PublishTo(TopicWatch* watch, const std::string& topic, const std::string& payload) {
  watch->Add(*mqtt::Message::Make({.topic = topic, .payload = payload}), 1'000);
}

TEST(TopicWatchTest, ABusyTopicPushesOutNoQuietOne) {
  TopicWatch watch(1'000);
  PublishTo(&watch, "quiet", "q");
  for (int i = 0; i < 10'000; ++i)
    PublishTo(&watch, "busy", std::string(1'000, 'b'));
  const TopicChanges changes = watch.Read(0);
  ASSERT_EQ(changes.topics.size(), 2u);
  EXPECT_EQ(changes.topics[0].count, 10'000u);
  EXPECT_EQ(changes.topics[0].messages.size(), TopicWatch::kMessagesATopic);
  EXPECT_EQ(changes.topics[1].topic, "quiet");
  EXPECT_EQ(changes.evicted, 0u);
}

TEST(TopicWatchTest, AtTheBoundTheQuietestTopicIsEvictedAndCounted) {
  TopicWatch watch(1'000);
  constexpr size_t kTopics = 5'000;
  for (size_t i = 0; i < kTopics; ++i)
    PublishTo(&watch, std::to_string(i), std::string(2'000, 'x'));
  const TopicChanges changes = watch.Read(0);
  EXPECT_LT(changes.topics.size() * TopicWatch::kPayloadBytes, TopicWatch::kMaxBytes);
  EXPECT_EQ(changes.topics.size() + changes.evicted, kTopics);
  EXPECT_EQ(changes.topics.back().topic, std::to_string(changes.evicted));
}

TEST(TopicWatchTest, AReaderOfAnEarlierWatchMissesNothingOfTheNext) {
  TopicWatch earlier(1'000);
  PublishTo(&earlier, "a", "1");
  TopicWatch next(2'000);
  PublishTo(&next, "b", "2");
  EXPECT_EQ(next.Read(earlier.Read(0).last).topics.size(), 1u);
}

TEST(TopicWatchesTest, AWatchEndsUnlessItIsRenewedAndMakesRoom) {
  TopicWatches watches;
  const TimeMs start = 1'000'000;
  const TopicWatches::Lease first = watches.Renew("0", start);
  EXPECT_TRUE(first.changed);
  EXPECT_FALSE(watches.Renew("0", start + 1).changed);
  for (size_t i = 1; i < TopicWatches::kMaxWatches; ++i)
    ASSERT_NE(watches.Renew(std::to_string(i), start).watch, nullptr);
  EXPECT_EQ(watches.Renew("more", start).watch, nullptr);
  EXPECT_TRUE(watches.Renew("0", start + TopicWatches::kLeaseMs - 1).changed);
  Targets targets;
  watches.AddTargets(start + TopicWatches::kLeaseMs, &targets);
  ASSERT_EQ(targets.size(), 1u);
  EXPECT_EQ(targets[0].watch, first.watch);
  EXPECT_NE(watches.Renew("more", start + TopicWatches::kLeaseMs).watch, nullptr);
}

}  // namespace
}  // namespace skein::trace

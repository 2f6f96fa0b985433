#include "broker/shard/trace/message_feed.h"

#include <gtest/gtest.h>

#include <string>

#include "broker/shard/receipts/receipt.h"

namespace skein::trace {
namespace {

void FeedWith(MessageFeed* feed, const std::string& payload) {
  feed->OnPublished(*mqtt::Message::Make({.topic = "t", .payload = payload}), 1'000, {"c", ""},
                    "#");
}

TEST(MessageFeedTest, EachMessageIsEitherReadOrCountedAsLost) {
  MessageFeed feed(1'000);
  FeedWith(&feed, "before the reader");
  FeedPage page = feed.Read(std::nullopt);
  EXPECT_TRUE(page.messages.empty());
  for (int i = 0; i < 100; ++i)
    FeedWith(&feed, std::to_string(i) + std::string(100'000, ' '));
  page = feed.Read(page.last);
  EXPECT_GT(page.lost, 0u);
  uint64_t next = page.lost;
  for (; !page.messages.empty(); page = feed.Read(page.last)) {
    EXPECT_LE(page.messages.size(), MessageFeed::kPageBytes / 100'000 + 1);
    for (const FedMessage& message : page.messages)
      EXPECT_EQ(std::stoul(message.watched.payload), next++);
  }
  EXPECT_EQ(next, 100u);
}

TEST(MessageFeedTest, APayloadLargerThanTheFeedIsCut) {
  MessageFeed feed(1'000);
  const uint64_t start = feed.Read(std::nullopt).last;
  FeedWith(&feed, std::string(MessageFeed::kMaxBytes, 'x'));
  const WatchedMessage message = feed.Read(start).messages.at(0).watched;
  EXPECT_EQ(message.payload.size(), MessageFeed::kPayloadBytes);
  EXPECT_EQ(message.payload_bytes, MessageFeed::kMaxBytes);
}

TEST(MessageFeedTest, AReaderOfAnotherFeedIsToldSo) {
  MessageFeed feed(2'000);
  FeedWith(&feed, "x");
  for (const TimeMs other : {1'000, 3'000}) {
    const FeedPage page = feed.Read(MessageFeed(other).Read(std::nullopt).last);
    EXPECT_TRUE(page.interrupted);
    EXPECT_EQ(page.messages.size(), 1u);
    EXPECT_FALSE(feed.Read(page.last).interrupted);
  }
}

TEST(MessageFeedsTest, OnlyIdleFeedsGiveWay) {
  MessageFeeds feeds;
  for (size_t i = 0; i < MessageFeeds::kMaxFeeds; ++i)
    EXPECT_TRUE(feeds.Renew(std::to_string(i), 0).changed);
  const auto busy = feeds.Renew("0", 1).feed;
  EXPECT_EQ(feeds.Renew("more", MessageFeeds::kIdleMs - 1).feed, nullptr);
  EXPECT_NE(feeds.Renew("more", MessageFeeds::kIdleMs).feed, nullptr);
  EXPECT_EQ(feeds.Renew("0", MessageFeeds::kIdleMs).feed, busy);
  Targets targets;
  feeds.AddTargets(MessageFeeds::kLeaseMs, &targets);
  ASSERT_EQ(targets.size(), 1u);
  EXPECT_EQ(targets[0].filter, "more");
}

TEST(MessageFeedTest, MarksCountTheReceiptsOfOnePublishWithoutABound) {
  using shard::receipts::Ending;
  using shard::receipts::EndingOf;
  using shard::receipts::MakeReceipt;
  using shard::receipts::MarksOfReceipts;
  MessageFeed feed(1'000, MarksOfReceipts("all/config", "v1"));
  const auto end = [&feed](std::string_view topic, const std::string& id, const Ending& ending) {
    const std::string correlation = std::string("\x09\x00\x02", 3) + id;
    const mqtt::MessagePtr command =
        mqtt::Message::Make({.topic = topic, .properties = correlation});
    feed.OnPublished(*MakeReceipt("id", {{}, "pump"}, *command, ending, 1'000), 1'000, {}, "#");
  };
  for (int i = 0; i < 20'000; ++i)
    end("all/config", "v1", {});
  end("all/config", "v1", EndingOf(DropReason::kExpired));
  end("all/config", "v2", {});
  end("all/config/reply", "v1", {});
  const std::map<std::string, uint64_t> counts = {{"acknowledged", 20'000}, {"expired", 1}};
  EXPECT_EQ(feed.Read(std::nullopt).counts, counts);
}

}  // namespace
}  // namespace skein::trace

#include "storage/memory/session_store.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/unit/storage/session_ids.h"

namespace skein::storage {
namespace {

constexpr session::SessionKey kA{1, 1};
constexpr session::SessionKey kB{2, 2};

mqtt::MessagePtr WithPayload(std::string_view payload) {
  mqtt::Message::Init init;
  init.topic = "t";
  init.payload = payload;
  return mqtt::Message::Make(init);
}

session::Enqueued Message(uint64_t sequence, std::string_view payload) {
  session::Enqueued record;
  record.sequence = sequence;
  record.message = WithPayload(payload);
  return record;
}

TEST(MemorySessionStoreTest, NumbersAscendAndBecomeDurableWithTheCommit) {
  MemorySessionStore store;
  EXPECT_EQ(store.Append(kA, session::Connected{"x", 10, 5, {}}), session::Lsn{1});
  EXPECT_EQ(store.Append(kB, session::Connected{"x", 10, 5, {}}), session::Lsn{2});
  EXPECT_EQ(store.durable(), session::Lsn{0});
  store.Commit();
  EXPECT_EQ(store.durable(), session::Lsn{2});
}

TEST(MemorySessionStoreTest, TheImageFollowsTheRecords) {
  MemorySessionStore store;
  const routing::SubscriptionOptions options{Qos::kExactlyOnce, true, false, 1, 7};
  store.Append(kA, session::Connected{"a", 60, 5, session::WillRecord{WithPayload("gone"), 3}});
  store.Append(kA, session::Subscribed{"x/#", options});
  store.Append(kA, session::Subscribed{"y", {}});
  store.Append(kA, session::Unsubscribed{"y"});
  for (uint64_t i = 1; i <= 4; ++i)
    store.Append(kA, Message(i, std::to_string(i)));
  store.Append(kA, session::Sent{1, 11});
  store.Append(kA, session::Sent{2, 12});
  store.Append(kA, session::Released{1});
  store.Append(kA, session::Completed{2});
  store.Append(kA, session::Completed{3});
  store.Append(kA, session::InboundTaken{5});
  store.Append(kA, session::InboundTaken{6});
  store.Append(kA, session::InboundReleased{5});
  store.Append(kA, session::Disconnected{1'000, 30, 4'000});

  const session::SessionImage image = Describe(store.sessions().at(kA));
  EXPECT_EQ(image.expiry_seconds, 30u);
  EXPECT_EQ(image.disconnected_at, 1'000);
  EXPECT_EQ(image.will_due, 4'000);
  ASSERT_TRUE(image.will.has_value());
  EXPECT_EQ(image.will->message->payload(), "gone");
  ASSERT_EQ(image.subscriptions.size(), 1u);
  EXPECT_EQ(image.subscriptions[0], std::make_pair(std::string("x/#"), options));
  EXPECT_EQ(image.queued_messages, 2u);
  EXPECT_EQ(image.queued_bytes, 2 * WithPayload("1")->cost());
  EXPECT_EQ(image.first_sequence, 1u);
  EXPECT_EQ(image.last_sequence, 4u);
  EXPECT_EQ(image.last_sent, 1u);
  EXPECT_EQ(image.inbound, std::vector<session::InboundTaken>{{6}});
}

TEST(MemorySessionStoreTest, AWillThatIsNotWantedIsGone) {
  MemorySessionStore store;
  store.Append(kA, session::Connected{"a", 60, 5, session::WillRecord{WithPayload("gone"), 0}});
  store.Append(kA, session::Disconnected{1'000, 60, kNever});
  EXPECT_FALSE(store.sessions().at(kA).image.will.has_value());
  store.Append(kA, session::Connected{"a", 60, 5, session::WillRecord{WithPayload("again"), 0}});
  store.Append(kA, session::WillDone{});
  EXPECT_FALSE(store.sessions().at(kA).image.will.has_value());
}

TEST(MemorySessionStoreTest, PagesFollowOneAnother) {
  MemorySessionStore store;
  for (uint64_t i = 1; i <= 5; ++i)
    store.Append(kA, Message(i, std::to_string(i)));
  store.Append(kA, session::Sent{1, 9});
  store.Append(kA, session::Released{1});
  store.Append(kA, session::DroppedOldest{4, 2, 0});
  session::QueueRead request{kA, 77, 1, 2, UINT64_MAX, session::Lsn{8}};
  store.ReadQueue(request);
  std::vector<session::QueuePage> pages;
  store.TakePages(&pages);
  EXPECT_TRUE(pages.empty()) << "the last record is not durable yet";
  store.Commit();
  store.TakePages(&pages);
  ASSERT_EQ(pages.size(), 1u);
  EXPECT_EQ(pages[0].token, 77u);
  ASSERT_EQ(pages[0].entries.size(), 2u);
  EXPECT_EQ(pages[0].entries[0].packet_id, 9);
  EXPECT_TRUE(pages[0].entries[0].released);
  EXPECT_EQ(pages[0].entries[1].sequence, 4u);
  EXPECT_FALSE(pages[0].end);
  request.from = pages[0].next;
  store.ReadQueue(request);
  store.TakePages(&pages);
  ASSERT_EQ(pages.size(), 2u);
  ASSERT_EQ(pages[1].entries.size(), 1u);
  EXPECT_EQ(pages[1].entries[0].message->payload(), "5");
  EXPECT_TRUE(pages[1].end);
}

TEST(MemorySessionStoreTest, PagesOfSessionsHoldThoseOfAPartitionThatHaveNotEnded) {
  MemorySessionStore store;
  for (const uint64_t number : {3, 4, 5, 6})
    store.Append({1, number}, session::Connected{std::to_string(number), 60, 5, {}});
  store.Append(kB, session::Connected{"of another partition", 60, 5, {}});
  const auto read = [&](const session::SessionRead& request) {
    store.ReadSessions(request);
    std::vector<session::SessionPage> pages;
    store.TakeSessions(&pages);
    EXPECT_EQ(pages.size(), 1u);
    return pages.at(0);
  };
  store.Commit();
  session::SessionPage page = read({1, 0, 2, session::Lsn{5}});
  EXPECT_EQ(page.partition, 1u);
  EXPECT_EQ(Ids(page), (std::vector<std::string>{"3", "4"}));
  EXPECT_FALSE(page.end);
  store.Append({1, 5}, session::Ended{});
  page = read({1, page.next, 2});
  EXPECT_EQ(Ids(page), std::vector<std::string>{"6"});
  EXPECT_TRUE(page.end);
}

TEST(MemorySessionStoreTest, APageOfSessionsWaitsForTheRecordsItIsToShow) {
  MemorySessionStore store;
  const session::Lsn last = store.Append(kA, session::Connected{"a", 60, 5, {}});
  store.ReadSessions({kA.partition, 0, 10, last});
  std::vector<session::SessionPage> pages;
  store.TakeSessions(&pages);
  EXPECT_TRUE(pages.empty());
  store.Commit();
  store.TakeSessions(&pages);
  ASSERT_EQ(pages.size(), 1u);
  EXPECT_EQ(Ids(pages[0]), std::vector<std::string>{"a"});
}

}  // namespace
}  // namespace skein::storage

// The records of a pull, as bytes and back.
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <variant>

#include "cluster/wire/records.h"

namespace skein::cluster {
namespace {

shard::Mail OverALink(shard::Mail sent) {
  std::string bytes;
  EncodeRecord(&sent, 0, 0, nullptr, &bytes);
  const std::string_view record = std::string_view(bytes).substr(sizeof(uint32_t));
  shard::Mail got;
  ShardId to = 0;
  std::string why;
  shard::SharedMessages shared;
  EXPECT_EQ(DecodeRecord(record, 1, 256, 0, &shared, &to, &got, &why), shard::Decoded::kOk) << why;
  return got;
}

TEST(JobRecordsTest, ANoticeArrivesWhole) {
  const shard::JobNotice sent{"$share/g/t", shard::JobNotice::Kind::kOverdue, true, 3};
  EXPECT_EQ(std::get<shard::JobNotice>(OverALink(sent)), sent);
}

TEST(JobRecordsTest, ARequestArrivesWhole) {
  const auto got = std::get<shard::JobRequest>(OverALink(shard::JobRequest{"$share/g/t", 7, 2}));
  EXPECT_TRUE(got.group == "$share/g/t" && got.jobs == 7 && got.suspects == 2);
}

TEST(StreamRecordsTest, ARequestAndItsPageArriveWhole) {
  const session::StreamPosition from{7, 8, kNever};
  const auto request = std::get<shard::StreamRequest>(OverALink(
      shard::StreamRequest{shard::StreamRequest::Kind::kRenew, 3, "s", "t/+", from, "u"}));
  EXPECT_EQ(request.holder, "u");
  EXPECT_TRUE(request.kind == shard::StreamRequest::Kind::kRenew && request.reader == 3);
  EXPECT_TRUE(request.stream == "s" && request.filter == "t/+" && request.from == from);
  shard::StreamPage sent{.reader = 3, .asked = from, .next = {7, 10}, .missed = 1, .end = 11};
  sent.entries = {{8, 500, mqtt::Message::Make({.topic = "t/a", .payload = "one"})},
                  {9, 400, mqtt::Message::Make({.topic = "t/b", .payload = ""})}};
  const auto page = std::get<shard::StreamPage>(OverALink(sent));
  EXPECT_TRUE(page.asked == from && page.next == sent.next && page.missed == 1 && page.end == 11);
  ASSERT_EQ(page.entries.size(), 2U);
  EXPECT_EQ(page.entries[0].message->payload(), "one");
  EXPECT_TRUE(page.entries[1].sequence == 9 && page.entries[1].time == 400);
}

TEST(JobRecordsTest, AnEdgesStallArrives) {
  EXPECT_TRUE(std::get<shard::RelayCredit>(OverALink(shard::RelayCredit{.stalled = true})).stalled);
}

TEST(JobRecordsTest, ALoanArrivesWhole) {
  const mqtt::MessagePtr job = mqtt::Message::Make({.topic = "t", .payload = "job"});
  const auto got = std::get<shard::LaneOffer>(OverALink(
      shard::LaneOffer{"g", 5, 6, {{{1, 2, 3, 4}, true, job}, {{1, 7, 8, 4}, false, job}}}));
  EXPECT_TRUE(got.queue == "g" && got.epoch == 5 && got.received == 6);
  ASSERT_EQ(got.jobs.size(), 2U);
  const shard::LentJob& name = got.jobs[1].name;
  EXPECT_TRUE(name.worker == 1 && name.sequence == 7 && name.id == 8 && name.lane == 4);
  EXPECT_TRUE(got.jobs[0].first && !got.jobs[1].first && got.jobs[1].message->payload() == "job");
}

TEST(JobRecordsTest, AReportArrivesWhole) {
  constexpr auto kOutcome = shard::LaneReport::Outcome::kExhausted;
  shard::LaneReport sent{"g", 5, true};
  sent.served.Add(9);
  sent.results = {{{1, 2, 3, 4}, kOutcome, 20, "why", "w"}};
  sent.workers = {{1, "w", 32, {4, shard::kAnyLane}, false}, {2, "v", 0, {}, true}};
  const auto got = std::get<shard::LaneReport>(OverALink(sent));
  EXPECT_TRUE(got.queue == "g" && got.epoch == 5 && got.restart && got.served == sent.served);
  EXPECT_EQ(got.workers, sent.workers);
  const shard::LaneReport::Result& result = got.results.at(0);
  EXPECT_TRUE(result.name.sequence == 2 && result.outcome == kOutcome && result.delivery == 20);
  EXPECT_TRUE(result.dead_for == "why" && result.client_id == "w");
}

}  // namespace
}  // namespace skein::cluster

// Routes leave a shard's mail and come back to their place.
#include "broker/shard/route_sync/route_order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace skein::shard::routes {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using State = RouteMerger::State;

class Arrivals final : public RouteStream {
 public:
  void Send(std::vector<RouteBatch>* batches) override {
    for (RouteBatch& batch : std::exchange(*batches, {}))
      batches_.push_back(std::move(batch));
  }
  size_t Unsent(ShardId) const override { return 0; }
  std::optional<RouteBatch> Take(ShardId) override {
    if (batches_.empty()) return std::nullopt;
    RouteBatch batch = std::move(batches_.front());
    batches_.pop_front();
    return batch;
  }

 private:
  std::deque<RouteBatch> batches_;
};

// "+FILTER" is a route, any other text is mail of another kind.
std::vector<Mail> MailOf(const std::vector<std::string>& texts) {
  std::vector<Mail> mail;
  for (const std::string& text : texts) {
    if (text.starts_with("+")) {
      mail.emplace_back(RouteChange{1, kNoPartition, 1, text.substr(1)});
    } else {
      mail.emplace_back(RelayData{1, false, text});
    }
  }
  return mail;
}

std::string TextOf(const Mail& mail) {
  if (const auto* marker = std::get_if<RouteMarker>(&mail))
    return "#" + std::to_string(marker->batch);
  if (const auto* change = std::get_if<RouteChange>(&mail)) return "+" + change->filter;
  return std::get<RelayData>(mail).bytes;
}

class RouteOrderTest : public testing::Test {
 protected:
  // Returns what is on the connection, which is read at once. The batches stay in sent_.
  std::vector<std::string> Send(const std::vector<std::string>& texts) {
    std::vector<Mail> mail = MailOf(texts);
    splitter_.Split(0, 1, &mail, &sent_);
    std::vector<std::string> records;
    for (Mail& each : mail) {
      records.push_back(TextOf(each));
      if (!merger_.Hold(1, &each, 0)) got_.push_back(TextOf(each));
    }
    return records;
  }
  void Arrive(size_t count) {
    std::vector<RouteBatch> first(sent_.begin(), sent_.begin() + static_cast<ptrdiff_t>(count));
    sent_.erase(sent_.begin(), sent_.begin() + static_cast<ptrdiff_t>(count));
    stream_.Send(&first);
  }
  State Release() {
    return merger_.Release(stream_, 0,
                           [this](ShardId, Mail* mail, size_t) { got_.push_back(TextOf(*mail)); });
  }

  RouteSplitter splitter_;
  RouteMerger merger_;
  Arrivals stream_;
  std::vector<RouteBatch> sent_;
  std::vector<std::string> got_;
};

TEST_F(RouteOrderTest, MailWithoutRoutesWaitsForNothing) {
  EXPECT_THAT(Send({"a", "b"}), ElementsAre("a", "b"));
  EXPECT_THAT(got_, ElementsAre("a", "b"));
  EXPECT_THAT(sent_, IsEmpty());
  EXPECT_FALSE(merger_.holding());
}

TEST_F(RouteOrderTest, MailBehindAMarkerWaitsForItsBatchOnly) {
  EXPECT_THAT(Send({"a", "+x", "+y", "b", "+z", "c"}), ElementsAre("a", "#1", "b", "#2", "c"));
  EXPECT_EQ(Release(), State::kWaiting);
  EXPECT_THAT(got_, ElementsAre("a"));
  Arrive(1);
  EXPECT_EQ(Release(), State::kWaiting);
  EXPECT_THAT(got_, ElementsAre("a", "+x", "+y", "b"));
  Arrive(1);
  EXPECT_EQ(Release(), State::kOpen);
  EXPECT_THAT(got_, ElementsAre("a", "+x", "+y", "b", "+z", "c"));
  EXPECT_THAT(Send({"+next"}), ElementsAre("#3"));
}

TEST_F(RouteOrderTest, AllRouteMailButAcknowledgementsLeavesTheConnection) {
  std::vector<Mail> mail;
  mail.emplace_back(RowChange{});
  mail.emplace_back(RouteReset{});
  mail.emplace_back(RouteChange{});
  mail.emplace_back(RouteReady{});
  mail.emplace_back(RouteDigest{});
  mail.emplace_back(RouteAsk{});
  mail.emplace_back(RoutesKnown{});
  mail.emplace_back(RoutePace{});
  mail.emplace_back(RouteEnlistment{});
  mail.emplace_back(RouteApplied{});
  splitter_.Split(0, 1, &mail, &sent_);
  ASSERT_EQ(mail.size(), 3u);
  EXPECT_TRUE(std::holds_alternative<RowChange>(mail[0]));
  EXPECT_TRUE(std::holds_alternative<RouteApplied>(mail[2]));
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].routes.size(), std::variant_size_v<RouteMail>);
}

TEST_F(RouteOrderTest, AWholeTableIsSentAndAppliedInBoundedPieces) {
  std::vector<std::string> table;
  table.reserve(20'001);
  for (int i = 0; i < 20'000; ++i)
    table.push_back("+devices/" + std::to_string(i));
  table.emplace_back("behind");
  Send(table);
  for (const RouteBatch& batch : sent_)
    EXPECT_LT(batch.bytes, RouteSplitter::kBatchBytes + 100);
  Arrive(sent_.size());
  EXPECT_EQ(Release(), State::kPaused);
  EXPECT_LT(got_.size(), table.size() / 2);
  while (Release() == State::kPaused) {
  }
  EXPECT_EQ(got_, table);
}

TEST_F(RouteOrderTest, AnotherBatchThanTheMarkerNamesIsNotApplied) {
  Send({"+x", "a", "+y"});
  sent_.erase(sent_.begin());
  Arrive(1);
  EXPECT_EQ(Release(), State::kMismatch);
  EXPECT_THAT(got_, IsEmpty());
}

TEST_F(RouteOrderTest, ABatchForAnotherShardThanItsMarkerIsNotApplied) {
  Send({"+x"});
  sent_[0].to = 0;
  Arrive(1);
  EXPECT_EQ(Release(), State::kMismatch);
}

TEST(PutPartnersFirstTest, RoutesLeaveBeforeMailForOtherShards) {
  ShardOptions options;
  options.id = 1;
  options.count = 2;
  options.members = {0, 1, 2};
  options.table.assign(kMaxPartitions, {1, 0});
  Partitions own(options.partitions);
  ClusterMap cluster(options, &own);
  cluster.PeerUp(1, 3);
  // Node 2 has never been linked.
  std::vector<ShardAddress> receivers = {{1, 0}, {2, 0}, {1, 2}, {1, 1}};
  PutPartnersFirst(cluster, &receivers);
  EXPECT_EQ(receivers.front(), ShardAddress(1, 1));
  EXPECT_EQ(receivers.size(), 4u);
}

}  // namespace
}  // namespace skein::shard::routes

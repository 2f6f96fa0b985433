#include "storage/rocksdb/staging.h"

#include <utility>

#include "gmock/gmock.h"

namespace skein::storage {
namespace {

// Two shards' open batches.
class StagingTest : public ::testing::Test {
 protected:
  session::Lsn Append(ShardId shard) {
    StagedBatch& open = open_[shard];
    const session::Lsn lsn = open.next();
    mqtt::Message::Init init;
    init.topic = "t";
    StagedEnqueued enqueued;
    enqueued.sequence = static_cast<uint64_t>(lsn);
    enqueued.message = mqtt::Message::Make(init);
    open.records.push_back({{0, 1}, std::move(enqueued)});
    return lsn;
  }
  void HandOver(ShardId shard) { staging_.HandOver(shard, &open_[shard]); }
  // The last record taken of each shard so far.
  std::pair<session::Lsn, session::Lsn> Take() {
    std::vector<StagedBatch> taken;
    staging_.Take(&taken);
    for (size_t shard = 0; shard < 2; ++shard) {
      EXPECT_EQ(taken[shard].first, last_[shard] + 1);
      last_[shard] = taken[shard].next() - 1;
    }
    return {last_[0], last_[1]};
  }

  Staging staging_{2};
  StagedBatch open_[2];
  session::Lsn last_[2] = {};
};

using Lsns = std::pair<session::Lsn, session::Lsn>;

TEST_F(StagingTest, TakesWhatWasHandedOver) {
  std::vector<StagedBatch> taken;
  EXPECT_FALSE(staging_.Take(&taken));
  Append(0);
  EXPECT_FALSE(staging_.Take(&taken));
  HandOver(0);
  Append(0);
  HandOver(0);
  Append(1);
  HandOver(1);
  EXPECT_EQ(Take(), Lsns(session::Lsn{2}, session::Lsn{1}));
  EXPECT_FALSE(staging_.Take(&taken));
}

TEST_F(StagingTest, CancelsUntilItIsTaken) {
  Append(0);
  Append(0);
  HandOver(0);
  EXPECT_TRUE(staging_.Cancel(0, session::Lsn{2}));
  std::vector<StagedBatch> taken;
  ASSERT_TRUE(staging_.Take(&taken));
  EXPECT_TRUE(std::holds_alternative<StagedEnqueued>(taken[0].records[0].body));
  EXPECT_TRUE(std::holds_alternative<Cancelled>(taken[0].records[1].body));
  EXPECT_FALSE(staging_.Cancel(0, session::Lsn{1}));
}

}  // namespace
}  // namespace skein::storage

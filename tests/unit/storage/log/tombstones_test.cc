// The bound on remembered removals.
#include "storage/log/tombstones.h"

#include "broker/routing/retained_scan.h"
#include "gmock/gmock.h"

namespace skein::storage {
namespace {

TEST(TombstonesTest, TheOldestIsForgottenButThatOfABanLast) {
  const std::string ban = routing::EncodeRetainedKey("$skeinmq/bans/client_id/eA");
  RetainedSums sums;
  Tombstones tombstones(&sums, 3 * Tombstones::kEntryBytes + 50);
  tombstones.Set(ban, 1);
  tombstones.Set("b", 20);
  EXPECT_THAT(tombstones.Set("a", 10), testing::IsEmpty());
  EXPECT_EQ(tombstones.forgotten_until(), 0);
  EXPECT_FALSE(tombstones.WouldKeep("c", 5));
  EXPECT_TRUE(tombstones.WouldKeep("c", 30));
  EXPECT_THAT(tombstones.Set("c", 30), testing::ElementsAre("a"));
  EXPECT_EQ(tombstones.forgotten_until(), 10);
  EXPECT_EQ(tombstones.Find(ban), 1);
  EXPECT_EQ(tombstones.Find("b"), 20);
}

}  // namespace
}  // namespace skein::storage

#include "broker/shard/topology/partition.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace skein::shard {
namespace {

TEST(PartitionTest, TheLogIsWrittenFromLoadingUntilAHandOverSealsIt) {
  Partition partition;
  EXPECT_TRUE(partition.MayWrite());
  partition.Enter(Partition::kRemote);
  EXPECT_FALSE(partition.MayWrite());
  for (const auto next : {Partition::kLoading, Partition::kServing, Partition::kEnding}) {
    partition.Enter(next);
    EXPECT_TRUE(partition.MayWrite()) << int{next};
  }
  for (const auto next : {Partition::kSealed, Partition::kOffered}) {
    partition.Enter(next);
    EXPECT_FALSE(partition.MayWrite()) << int{next};
  }
  partition.Enter(Partition::kServing);  // the hand-over has failed
  EXPECT_TRUE(partition.MayWrite());
  partition.Enter(Partition::kDropping);
  EXPECT_FALSE(partition.MayWrite());
}

TEST(PartitionTest, LeavingDestroysTheDataOfEveryModuleForThatPartitionOnly) {
  Partitions partitions(4);
  PerPartition<std::shared_ptr<int>> first(partitions);
  PerPartition<std::string> second(partitions);
  const std::weak_ptr<int> watched = first[1] = std::make_shared<int>(7);
  second[1] = "leaves";
  second[2] = "stays";

  partitions[1].Enter(Partition::kDropping);
  EXPECT_EQ(second[1], "leaves");
  partitions[1].Enter(Partition::kRemote);
  EXPECT_TRUE(watched.expired());
  EXPECT_TRUE(first.empty());
  EXPECT_EQ(second.Find(1), nullptr);
  EXPECT_EQ(second[2], "stays");
  EXPECT_EQ(second[1], "");
}

TEST(PartitionDeathTest, AStateCannotBeSkipped) {
  Partition partition;
  EXPECT_DEATH(partition.Enter(Partition::kSealed), "partition state");
  partition.Enter(Partition::kRemote);
  EXPECT_DEATH(partition.Enter(Partition::kServing), "partition state");
  partition.Enter(Partition::kLoading);
  EXPECT_DEATH(partition.Enter(Partition::kRemote), "partition state");
}

}  // namespace
}  // namespace skein::shard

#include "broker/topology/partition_phase.h"

#include <gtest/gtest.h>

namespace skein::shard {
namespace {

TEST(PartitionPhaseTest, TheLogIsWrittenFromLoadingUntilAHandOverSealsIt) {
  PartitionPhase phase;
  EXPECT_TRUE(phase.MayWrite());
  phase.Enter(PartitionPhase::kRemote);
  EXPECT_FALSE(phase.MayWrite());
  for (const auto next :
       {PartitionPhase::kLoading, PartitionPhase::kServing, PartitionPhase::kEnding}) {
    phase.Enter(next);
    EXPECT_TRUE(phase.MayWrite()) << int{next};
  }
  for (const auto next : {PartitionPhase::kSealed, PartitionPhase::kOffered}) {
    phase.Enter(next);
    EXPECT_FALSE(phase.MayWrite()) << int{next};
  }
  phase.Enter(PartitionPhase::kServing);  // the hand-over has failed
  EXPECT_TRUE(phase.MayWrite());
}

TEST(PartitionPhaseDeathTest, APartitionIsNotServedWithoutBeingLoaded) {
  PartitionPhase phase;
  phase.Enter(PartitionPhase::kRemote);
  EXPECT_DEATH(phase.Enter(PartitionPhase::kServing), "partition phase");
}

}  // namespace
}  // namespace skein::shard

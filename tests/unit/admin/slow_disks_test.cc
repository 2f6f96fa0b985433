// Which disks the cluster's status calls slow.
#include "broker/admin/cluster/slow_disks.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::admin {
namespace {

// Returns "S" for each slow disk, and "." for each other.
std::string SlowAmong(const std::vector<std::optional<uint64_t>>& micros) {
  std::vector<ops::Member> members(micros.size());
  for (size_t i = 0; i < micros.size(); ++i)
    members[i].sync_micros = micros[i];
  MarkSlowDisks(&members);
  std::string marks;
  for (const ops::Member& member : members)
    marks += member.slow_disk ? 'S' : '.';
  return marks;
}

TEST(SlowDisksTest, OnlyADiskThatIsMuchSlowerThanItsPeersIsNamed) {
  EXPECT_EQ(SlowAmong({300'000, 2'000}), "S.");
  EXPECT_EQ(SlowAmong({0, std::nullopt, 300'000, 1'000}), "..S.");
  EXPECT_EQ(SlowAmong({300'000, std::nullopt}), "..");
  EXPECT_EQ(SlowAmong({std::nullopt, std::nullopt}), "..");
  EXPECT_EQ(SlowAmong({300'000, 200'000, 250'000}), "...");
  EXPECT_EQ(SlowAmong({900, 50, 50}), "...");
  EXPECT_EQ(SlowAmong({30'000, 30'000, 1'000}), "...");
}

TEST(SlowDisksTest, OneStallDoesNotCountAndAnIdleDiskHasNoFigure) {
  SyncTimes times;
  uint64_t syncs = 0;
  uint64_t total = 0;
  for (const uint64_t micros : {0, 100, 5'000'000, 100, 100, 100}) {
    EXPECT_EQ(times.TypicalMicros(), std::nullopt);
    times.Add(++syncs, total += micros);
  }
  EXPECT_EQ(times.TypicalMicros(), 100U);
  for (size_t i = 0; i < SyncTimes::kSamples; ++i)
    times.Add(syncs, total);
  EXPECT_EQ(times.TypicalMicros(), std::nullopt);
}

}  // namespace
}  // namespace skein::admin

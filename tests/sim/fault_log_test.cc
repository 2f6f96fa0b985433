#include "tests/sim/fault_log.h"

#include <gtest/gtest.h>

#include "tests/sim/scripted_faults.h"

namespace skein::sim {
namespace {

TEST(FaultLogTest, ALinkThatReturnsWithinAMillisecondWasDown) {
  ScriptedFaults faults;
  faults.Cut(0, 1, {5'000, 5'000});
  EXPECT_TRUE(faults.log().WasCutOff(0, 1, {5'000, 5'000}));
  EXPECT_FALSE(faults.log().WasCutOff(0, 1, {0, 4'999}));
  EXPECT_FALSE(faults.log().WasCutOff(0, 1, {5'001, kNever}));
  EXPECT_FALSE(faults.log().WasCutOff(2, 1, {0, kNever}));
}

TEST(FaultLogTest, ANodeIsCutOffUntilItHasReadWhoReplacesADeadOwner) {
  ScriptedFaults faults;
  faults.Kill(1, 1'000);
  faults.Change(2'000, [](auto* state) { state->partitions[1].owner = 2; });
  faults.Give(1, 2, 3'000);
  EXPECT_TRUE(faults.log().WasCutOff(0, 1, {2'500, 2'500}));
  EXPECT_FALSE(faults.log().WasCutOff(0, 1, {3'001, kNever}));
}

TEST(FaultLogTest, EachFaultPostponesTheSettling) {
  ScriptedFaults faults;
  faults.Cut(0, 1, {3'000, 4'000});
  faults.Cut(0, 2, {5'000, 5'000});
  faults.Kill(2, 10'000);
  EXPECT_EQ(faults.log().SettledAt(500), 500 + FaultLog::kSettleMs);
  EXPECT_EQ(faults.log().SettledAt(2'000), 5'000 + FaultLog::kSettleMs);
  EXPECT_EQ(faults.log().SettledAt(9'000), kNever);
}

TEST(FaultLogTest, ABrokerThatDoesNotResumeIsExcusedOnlyAfterAFaultAndNotForLong) {
  ScriptedFaults faults;
  const auto tick = [&faults](TimeMs at) { faults.Change(at, [](auto* /*state*/) {}); };
  faults.resumes = false;
  tick(1'000);
  faults.Cut(0, 1, {5'000, 5'000});
  tick(14'900);
  tick(15'000);
  EXPECT_FALSE(faults.log().WasUnavailable(1, {0, 4'999}));
  EXPECT_TRUE(faults.log().WasUnavailable(1, {14'950, 14'950}));
  EXPECT_FALSE(faults.log().WasUnavailable(1, {15'001, kNever}));
  EXPECT_FALSE(faults.log().WasUnavailable(2, {0, kNever}));
}

// This excuses a missing `no_subscriber` receipt.
TEST(FaultLogTest, SessionsAreUnknownOnlyToANodeThatStartsWithoutTheirOwner) {
  ScriptedFaults faults;
  faults.Kill(1, 10'000);
  faults.Kill(0, 20'000);
  faults.Start(0, 21'000);
  faults.Give(1, 2, 30'000);
  EXPECT_FALSE(faults.log().HadUnknownSessions({11'000, 19'000}));
  EXPECT_TRUE(faults.log().HadUnknownSessions({28'000, 29'000}));
  EXPECT_FALSE(faults.log().HadUnknownSessions({33'000, kNever}));
}

}  // namespace
}  // namespace skein::sim

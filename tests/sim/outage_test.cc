// Faults that last, against the real membership code; and the test of that test.
#include "tests/sim/outage.h"

#include <gmock/gmock.h>

#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

class OutageTest : public testing::TestWithParam<int> {};

// `tests/run.sh --sim SECONDS` takes new seeds.
TEST_P(OutageTest, ClientsAreServedWhileItLasts) {
  for (uint64_t run = 0; run < (test::kSanitized ? 1 : 8); ++run) {
    const uint64_t seed = run * kFaults + static_cast<uint64_t>(GetParam());
    Outage outage({seed});
    EXPECT_EQ(outage.Run(), std::vector<std::string>{})
        << "skein_sim --outage --seed " << seed << ": " << NameOf(outage.fault());
    EXPECT_GT(outage.books().acknowledged(), 50u);
  }
}
INSTANTIATE_TEST_SUITE_P(Faults, OutageTest, testing::Range(0, kFaults, test::kSanitized ? 12 : 1));

struct Planted {
  Flaw flaw;
  Fault fault;
  const char* finding;
};

class FlawTest : public testing::TestWithParam<Planted> {};

TEST_P(FlawTest, IsFound) {
  const Planted planted = GetParam();
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    const auto broken = Outage({seed, planted.fault, 3, planted.flaw}).Run();
    if (testing::Value(broken, testing::Contains(testing::HasSubstr(planted.finding)))) return;
  }
  ADD_FAILURE() << "no run with '" << NameOf(planted.fault) << "' found: " << planted.finding;
}

std::vector<Planted> AllPlanted() {
  std::vector<Planted> all = {
      {Flaw::kRefusalIsVerdict, Fault::kRejectsAll, "has had no"},
      {Flaw::kDropsOnItsOwn, Fault::kIsolated, "has had no PUBACK"},
      {Flaw::kStaysUnlinked, Fault::kLinkCut, "has had no"},
      {Flaw::kNoHeartbeat, Fault::kConnectionDead, "has had no"},
      {Flaw::kKeepsSubscribers, Fault::kLinksFlap, "never got"},
      {Flaw::kIgnoresDisk, Fault::kDiskHangs, "has had no"},
      {Flaw::kIgnoresClock, Fault::kClockWrong, "serves with a wrong clock"},
      {Flaw::kIgnoresClock, Fault::kClockWrong, "its session is gone"},
      {Flaw::kEmptyInherits, Fault::kLastCopyLost, "its session is gone"},
      {Flaw::kReadyWithoutCopies, Fault::kDiskEmptied, "is ready without partition"},
      {Flaw::kTrustsItsStore, Fault::kDiskDamaged, "its session is gone"},
      {Flaw::kTrustsItsStore, Fault::kRevertedStartsFirst, " got "},
      {Flaw::kIgnoresLoss, Fault::kLosesPackets, "has had no"},
      {Flaw::kHandsBackOnce, Fault::kAllRestart, "after DISCONNECT"},
      {Flaw::kEndsWhileMoved, Fault::kAllRestart, "after DISCONNECT"},
      {Flaw::kIgnoresClogs, Fault::kLinksSlow, "has had no"},
      {Flaw::kRefusalEndsLease, Fault::kRejectsIncoming, "never got"},
      {Flaw::kHasty, Fault::kShortStalls, "evicted without a cause"}};
  if (test::kSanitized) all.resize(1);  // they try the judges, which takes no sanitizer
  return all;
}
INSTANTIATE_TEST_SUITE_P(All, FlawTest, testing::ValuesIn(AllPlanted()));

}  // namespace
}  // namespace skein::sim

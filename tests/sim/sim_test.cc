// Simulated clusters with fixed seeds.
#include <gtest/gtest.h>

#include "tests/sim/world.h"
#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

class SimTest : public testing::TestWithParam<uint64_t> {};

// `tests/run.sh --sim SECONDS` takes new seeds.
TEST_P(SimTest, KeepsItsPromises) {
  for (uint64_t run = 0; run < test::Rounds(20); ++run) {
    const uint64_t seed = GetParam() * 1'000 + run * 3;
    World world(WithDrawnFeatures({.seed = seed}));
    const std::vector<std::string> broken = world.Run();
    for (const std::string& text : broken)
      ADD_FAILURE() << "skein_sim --seed " << seed << ": " << text;
    EXPECT_GT(world.books().acknowledged(), 0u);
    if (!broken.empty()) return;
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, SimTest, testing::Range<uint64_t>(1, test::kSanitized ? 9 : 17));

TEST(SimTest, KeepsItsPromisesWhenFaultsOverlap) {
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 1 : 80); ++seed)
    EXPECT_EQ(World({.seed = seed, .calm = 6}).Run(), std::vector<std::string>{}) << seed;
}

TEST(SimTest, ALargeClusterKeepsItsPromises) {
  World world({.seed = 10, .nodes = test::kSanitized ? 8 : 30, .steps = 200, .calm = 6});
  EXPECT_EQ(world.Run(), std::vector<std::string>{})
      << "--features none --nodes 30 --steps 200 --calm 6 --seed 10";
  EXPECT_GT(world.faults(), 0);
  EXPECT_GT(world.books().acknowledged(), 0u);
}

TEST(SimTest, EachCommandHasOneOutcome) {
  std::set<std::string> outcomes;
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 3 : 40); ++seed) {
    World world({.seed = seed, .calm = 12, .receipts = true});
    EXPECT_EQ(world.Run(), std::vector<std::string>{})
        << "--features receipts --calm 12 --seed " << seed;
    outcomes.insert(world.commands().outcomes().begin(), world.commands().outcomes().end());
  }
  EXPECT_EQ(outcomes.size(), kReceiptOutcomeNames.size());
}

TEST(SimTest, NothingCrossesBetweenTenants) {
  std::set<std::string> seen;
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 3 : 16); ++seed) {
    World world({.seed = seed, .calm = 12, .tenants = true});
    EXPECT_EQ(world.Run(), std::vector<std::string>{})
        << "--features tenants --calm 12 --seed " << seed;
    seen.insert(world.tenancy().seen().begin(), world.tenancy().seen().end());
  }
  EXPECT_EQ(seen, (std::set<std::string>{"alias", "repeated", "retained", "shared", "will"}));
}

TEST(SimTest, ReadersOfAStreamGetExactlyWhatIsStored) {
  std::set<std::string> seen;
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 3 : 12); ++seed) {
    World world({.seed = seed, .calm = 12, .streams = true});
    EXPECT_EQ(world.Run(), std::vector<std::string>{})
        << "--features streams --calm 12 --seed " << seed;
    seen.insert(world.history().seen().begin(), world.history().seen().end());
  }
  EXPECT_TRUE(seen.contains("gap") && seen.contains("repeat") && seen.contains("unsorted"));
}

TEST(SimTest, DefinitionsComeAndGoWhileMessagesAndWillsFlow) {
  std::set<std::string> seen;
  size_t results = 0;
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 4 : 8); ++seed) {
    World world({.seed = seed, .tenants = true, .changes = true, .rule = true});
    EXPECT_EQ(world.Run(), std::vector<std::string>{})
        << "--features tenants,changes,rule --seed " << seed;
    seen.insert(world.redefinitions().seen().begin(), world.redefinitions().seen().end());
    seen.insert(world.tenancy().seen().begin(), world.tenancy().seen().end());
    results += world.rule().judged();
  }
  for (const char* const change :
       {"a queue is declared", "a queue's filter changes", "a queue is removed",
        "a queue is deleted", "a stream is declared", "a stream changes", "a stream is removed",
        "a stream is deleted", "deletion"})
    EXPECT_TRUE(seen.contains(change)) << change;
  EXPECT_GT(results, 50);
}

TEST(SimTest, ScheduledMessagesComeUnlessTheyAreReplacedOrWithdrawn) {
  ScheduleRun::Counts all;
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 3 : 8); ++seed) {
    World world({.seed = seed, .schedule = true});
    EXPECT_EQ(world.Run(), std::vector<std::string>{}) << "--features schedule --seed " << seed;
    all.arrived += world.schedule().counts().arrived;
    all.replaced += world.schedule().counts().replaced;
    all.withdrawn += world.schedule().counts().withdrawn;
  }
  EXPECT_GT(all.arrived, 50);
  EXPECT_GT(all.replaced, 5);
  EXPECT_GT(all.withdrawn, 0);
}

TEST(SimTest, NoQos2JobRepeatsWhileMembersLeave) {
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 3 : 16); ++seed) {
    EXPECT_EQ(World({.seed = seed, .leavers = true}).Run(), std::vector<std::string>{})
        << "--features leavers --seed " << seed;
  }
}

TEST(SimTest, WithoutFaultsNothingIsRefused) {
  for (uint64_t seed = 1; seed <= test::Rounds(20); ++seed) {
    WorldOptions options;
    options.seed = seed;
    options.faults = false;
    World world(options);
    EXPECT_EQ(world.Run(), std::vector<std::string>{}) << "seed " << seed;
    EXPECT_EQ(world.faults(), 0);
  }
}

TEST(SimTest, RequestsAreAnsweredWhileRoutesAndMailOvertakeEachOther) {
  for (uint64_t seed = 1; seed <= test::Rounds(16); ++seed) {
    World world({.seed = seed, .nodes = 3, .faults = false, .route_stream = true});
    const size_t mail_first = world.streamed().mail_first();
    const size_t routes_first = world.streamed().routes_first();
    EXPECT_EQ(world.Run(), std::vector<std::string>{}) << "seed " << seed;
    EXPECT_GT(world.streamed().mail_first(), mail_first + 20);
    EXPECT_GT(world.streamed().routes_first(), routes_first + 20);
  }
}

TEST(SimTest, TheSameSeedIsTheSameRun) {
  WorldOptions options;
  options.seed = 7;
  World one(options);
  World other(options);
  one.Run();
  other.Run();
  EXPECT_EQ(one.books().now(), other.books().now());
  EXPECT_EQ(one.books().received(), other.books().received());
}

}  // namespace
}  // namespace skein::sim

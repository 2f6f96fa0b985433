// The catalog under faults; the test of that test; and the scenes that chance seldom finds.
#include <gmock/gmock.h>

#include "broker/access/catalog/messages.h"
#include "broker/base/check.h"
#include "tests/sim/catalog_run.h"
#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

using catalog::Outcome;
using Result = Outcome::Result;

// `skein_sim --catalog --seed N --seconds N` takes new seeds.
TEST(CatalogRunTest, NothingConfirmedIsUndoneAndNothingRevokedIsAccepted) {
  for (uint64_t seed = 1; seed <= test::Rounds(24); ++seed) {
    CatalogRun run(seed);
    EXPECT_EQ(run.Run(), std::vector<std::string>{}) << "skein_sim --catalog --seed " << seed;
    EXPECT_GT(run.confirmed(), 5u);
  }
}

class CatalogBugTest : public testing::TestWithParam<std::pair<CatalogBug, const char*>> {};

TEST_P(CatalogBugTest, IsFound) {
  const auto [bug, finding] = GetParam();
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    if (testing::Value(CatalogRun(seed, bug).Run(), testing::Contains(testing::HasSubstr(finding))))
      return;
  }
  ADD_FAILURE() << "no run found: " << finding;
}

std::vector<std::pair<CatalogBug, const char*>> AllCatalogBugs() {
  std::vector<std::pair<CatalogBug, const char*>> all = {
      {CatalogBug::kNoGate, "accepts a revoked credential"},
      {CatalogBug::kAppliesBeforeCommit, "had applied was undone"},
      {CatalogBug::kMergesForReplace, "accepts a revoked credential"}};
  if (test::kSanitized) all.resize(1);  // they try the judge, which takes no sanitizer
  return all;
}
INSTANTIATE_TEST_SUITE_P(All, CatalogBugTest, testing::ValuesIn(AllCatalogBugs()));

class CatalogSceneTest : public testing::Test {
 protected:
  void Begin(shard::NodeNumber nodes, bool fixed) {
    cluster_.emplace(nodes, fixed, &random_);
    cluster_->Pass(2'000);
  }

  Outcome Submit(shard::NodeNumber at, catalog::Batch batch) {
    std::optional<Outcome> outcome;
    cluster_->catalog(at).Submit(std::move(batch),
                                 [&](Outcome given) { outcome = std::move(given); });
    for (int ticks = 0; !outcome; ++ticks) {
      SKEIN_CHECK(ticks < 70) << "no answer within 7 s";
      cluster_->Tick();
    }
    return *outcome;
  }
  Outcome Put(shard::NodeNumber at, const std::string& user, const std::string& value = "x") {
    return Submit(at, {{{EntryKind::kUser, user, value}}});
  }
  Outcome Ban(shard::NodeNumber at, std::optional<std::string> value, uint64_t once = 0) {
    return Submit(at, {{{EntryKind::kBan, "pump", std::move(value), {}, once}}, {}, true, true});
  }
  bool Bans(shard::NodeNumber at) {
    return cluster_->catalog(at).table().Find(EntryKind::kBan, "pump").has_value();
  }
  void Start(shard::NodeNumber number) {
    cluster_->Start(number);
    cluster_->Pass(5'000);
  }

  std::mt19937_64 random_{1};
  std::optional<CatalogCluster> cluster_;
};

TEST_F(CatalogSceneTest, ANodeThatReturnsLetsNoClientInBeforeItHasTheBans) {
  Begin(3, /*fixed=*/false);
  const auto away = static_cast<shard::NodeNumber>((cluster_->owner() + 1) % 3);
  cluster_->Kill(away);
  cluster_->Pass(8'000);
  for (int user = 0; user < 50; ++user)
    ASSERT_EQ(Put(cluster_->owner(), std::to_string(user), std::string(30'000, 'x')).result,
              Result::kApplied);
  Ban(cluster_->owner(), "for good");
  cluster_->machines()->condition(away).bytes_a_second = 1'000'000;
  cluster_->Start(away);
  for (int ticks = 0; !cluster_->machines()->Serves(away); ++ticks) {
    ASSERT_LT(ticks, 100);
    cluster_->Tick();
  }
  EXPECT_TRUE(Bans(away));
}

TEST_F(CatalogSceneTest, WithoutAnOwnerLoginsGoOnAndChangesAreRefused) {
  Begin(3, /*fixed=*/true);
  ASSERT_EQ(Put(1, "ann").result, Result::kApplied);
  cluster_->Kill(0);
  cluster_->Pass(2'000);
  EXPECT_EQ(Put(1, "bob").result, Result::kUnavailable);
  EXPECT_TRUE(cluster_->catalog(1).IsCurrent());
  cluster_->Kill(2);
  cluster_->LoseDisk(2);
  Start(2);
  EXPECT_TRUE(cluster_->catalog(2).IsCurrent()) << "a member whose gate is open has vouched";
  EXPECT_TRUE(cluster_->catalog(2).table().Find(EntryKind::kUser, "ann"));
}

TEST_F(CatalogSceneTest, AnOfflineNodeOfAFixedListIsSilentAndStartsWithItsGateClosed) {
  Begin(2, /*fixed=*/true);
  cluster_->Kill(1);
  const Outcome outcome = Put(0, "ann");
  EXPECT_EQ(outcome.result, Result::kCommitted);
  EXPECT_THAT(outcome.silent_nodes, testing::ElementsAre("#1"));
  cluster_->Kill(0);
  Start(1);
  std::optional<bool> open;
  cluster_->catalog(1).Await(0, [&](bool current) { open = current; });
  cluster_->Pass(catalog::Catalog::kAwaitMs - 200);
  EXPECT_EQ(open, std::nullopt);
  cluster_->Pass(400);
  EXPECT_EQ(open, false);
  Start(0);
  EXPECT_EQ(Submit(0, {}).result, Result::kApplied);
}

TEST_F(CatalogSceneTest, ANodeBehindARejectingFirewallIsWaitedOut) {
  Begin(3, /*fixed=*/false);
  const auto victim = static_cast<shard::NodeNumber>((cluster_->owner() + 1) % 3);
  const shard::NodeNumber owner = cluster_->owner();
  cluster_->machines()->condition(victim).reaches_store = false;
  for (shard::NodeNumber peer = 0; peer < 3; ++peer)
    cluster_->SetWire(victim, peer, Wire::kRejects);
  for (int tries = 0; Put(owner, "ann").result != Result::kApplied; ++tries)
    ASSERT_LT(tries, 5);
  EXPECT_FALSE(cluster_->Runs(victim) && cluster_->catalog(victim).IsCurrent());
}

TEST_F(CatalogSceneTest, ALostPartitionWaitsForTheLastTable) {
  Begin(2, /*fixed=*/true);
  ASSERT_EQ(Put(0, "ann").result, Result::kApplied);
  cluster_->Kill(0);
  cluster_->Kill(1);
  cluster_->LoseDisk(0);
  Start(0);
  EXPECT_EQ(Put(0, "bob").result, Result::kUnavailable);
  EXPECT_FALSE(cluster_->catalog(0).IsCurrent());
  Start(1);
  EXPECT_EQ(Put(0, "bob").revision, 2u);
  EXPECT_EQ(cluster_->catalog(0).table().count(EntryKind::kUser), 2u);
}

TEST_F(CatalogSceneTest, LaterRevisionsDoNotConfirmAChangeThatWasLostWithTheOwnersDisk) {
  Begin(2, /*fixed=*/true);
  ASSERT_EQ(Put(1, "ann").result, Result::kApplied);
  bool replied = false;
  cluster_->node().on_mail = [&replied](ShardId, ShardId, shard::Mail* mail) {
    const auto* const said = std::get_if<shard::CatalogMail>(mail);
    if (said == nullptr) return true;
    const catalog::Message message = catalog::DecodeMail(said->bytes).value();
    replied |= std::holds_alternative<catalog::Reply>(message);
    return !std::holds_alternative<catalog::Part>(message);
  };
  std::optional<Result> erased;
  cluster_->catalog(1).Submit({{{EntryKind::kUser, "ann"}}},
                              [&erased](const Outcome& outcome) { erased = outcome.result; });
  for (int ticks = 0; !replied; ++ticks) {
    ASSERT_LT(ticks, 10);
    cluster_->Tick();
  }
  cluster_->Kill(0);
  cluster_->LoseDisk(0);
  cluster_->node().on_mail = nullptr;
  cluster_->Start(0);
  for (const char* const user : {"bob", "eve"})
    ASSERT_EQ(Put(1, user).result, Result::kApplied);
  ASSERT_TRUE(cluster_->catalog(0).table().Find(EntryKind::kUser, "ann"));
  EXPECT_EQ(erased, Result::kUnknown);
}

TEST_F(CatalogSceneTest, ALargeTableComesInPartsAndACrashLeavesNoHalf) {
  Begin(2, /*fixed=*/true);
  for (int number = 0; number < 40; ++number)
    ASSERT_TRUE(Put(0, std::to_string(number), std::string(60'000, 'x')).committed());
  cluster_->Kill(0);
  Start(0);  // it has no steps any more
  for (int ticks = 4; ticks < 40; ticks += 3) {
    cluster_->Kill(1);
    if (ticks % 2 == 0) cluster_->LoseDisk(1);
    cluster_->Start(1);
    for (int tick = 0; tick < ticks; ++tick) {
      cluster_->Tick();
      const catalog::Catalog& second = cluster_->catalog(1);
      ASSERT_TRUE(!second.IsCurrent() || second.table().count(EntryKind::kUser) == 40);
    }
  }
  EXPECT_EQ(Submit(1, {}).result, Result::kApplied);
}

TEST_F(CatalogSceneTest, AFullDiskTakesOnlyRevocations) {
  Begin(1, /*fixed=*/true);
  ASSERT_EQ(Put(0, "ann").result, Result::kApplied);
  cluster_->node().SetFull(true);
  EXPECT_THAT(Put(0, "bob").status.ToString(), testing::HasSubstr("nearly full"));
  EXPECT_EQ(Submit(0, {{{EntryKind::kUser, "ann", "off"}}, {}, true}).result, Result::kApplied);
  EXPECT_EQ(Submit(0, {{{EntryKind::kUser, "ann"}}}).result, Result::kApplied);
  EXPECT_TRUE(Ban(0, "x").committed());
}

TEST_F(CatalogSceneTest, ABanOfAnOutageIsCommittedOnceThoughItsNodeReturnsLate) {
  Begin(3, /*fixed=*/true);
  cluster_->Kill(0);
  cluster_->Pass(1'000);
  EXPECT_TRUE(Ban(1, "x").provisional);
  cluster_->Pass(1'000);
  EXPECT_TRUE(Bans(1) && Bans(2));
  cluster_->Kill(1);
  Start(0);
  EXPECT_TRUE(Bans(0));
  EXPECT_TRUE(Ban(0, std::nullopt).committed());
  Start(1);
  EXPECT_FALSE(Bans(0) || Bans(1) || Bans(2));
}

TEST_F(CatalogSceneTest, ALiftingOfAnOutageIsOnlyForTheBanThatItSaw) {
  Begin(2, /*fixed=*/true);
  ASSERT_TRUE(Ban(0, "first").committed());
  cluster_->Pass(1'000);
  cluster_->SetWire(0, 1, Wire::kDrops);
  cluster_->Pass(2'000);
  EXPECT_TRUE(Ban(1, std::nullopt).provisional);
  EXPECT_FALSE(Bans(1));
  ASSERT_TRUE(Ban(0, "second").committed());
  cluster_->SetWire(0, 1, Wire::kOpen);
  cluster_->Pass(5'000);
  EXPECT_TRUE(Bans(0) && Bans(1));
}

TEST_F(CatalogSceneTest, AnImportedBanIsNotImportedAgain) {
  Begin(2, /*fixed=*/true);
  ASSERT_TRUE(Ban(0, "old", /*once=*/7).committed());
  ASSERT_TRUE(Ban(0, std::nullopt).committed());
  Ban(1, "old", /*once=*/7);
  cluster_->Pass(2'000);
  EXPECT_FALSE(Bans(0) || Bans(1));
}

}  // namespace
}  // namespace skein::sim

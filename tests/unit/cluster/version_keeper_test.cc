// When the cluster version rises.
#include "cluster/version/version_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace skein::cluster {
namespace {

// The tests run a program with one version more than the last release.
constexpr uint32_t kLast = kOldestClusterVersion;
constexpr uint32_t kNext = kLast + 1;
constexpr NodeVersions kReleaseBefore{kLast, kLast, false};
constexpr NodeVersions kUpgraded{kLast, kNext, false};
constexpr NodeVersions kEmpty{kLast, kNext, true};
constexpr NodeVersions kFinalized{kNext, kNext, false};

class VersionKeeperTest : public testing::Test, public VersionPeers {
 protected:
  VersionKeeper& Start(std::optional<uint32_t> stored, uint32_t setting = 0) {
    const auto raise = [this](uint32_t version) {
      if (disk_.ok()) format_ = version;
      return disk_;
    };
    VersionKeeper& keeper =
        keeper_.emplace(VersionKeeper::Options{stored, setting, raise, &log_, kNext});
    keeper.Attach(this);
    keeper.Tick();
    return keeper;
  }

  std::vector<PeerVersions> Versions() const override { return peers_; }
  std::optional<uint32_t> Committed() const override { return committed_; }
  absl::Status Commit(uint32_t version) override {
    if (coordinator_.ok() && committed_) committed_ = version;
    return coordinator_;
  }

  std::vector<PeerVersions> peers_;
  std::optional<uint32_t> committed_;
  absl::Status coordinator_;
  absl::Status disk_;
  uint32_t format_ = kLast;
  NullLogger log_;
  std::optional<VersionKeeper> keeper_;
};

TEST_F(VersionKeeperTest, MembersThatCannotAreNamedAndNothingChanges) {
  peers_ = {{"b", kReleaseBefore}, {"c", std::nullopt}, {"d", kUpgraded}};
  committed_ = kLast;
  VersionKeeper& keeper = Start(kLast, kNext);
  EXPECT_EQ(keeper.Finalize().status().message(),
            "the cluster version stays at 5: node 'b' supports only cluster version 5: upgrade it; "
            "node 'c' is not linked: start it");
  EXPECT_THAT(keeper.Status().blocker, testing::StartsWith("node 'b'"));
  EXPECT_EQ(format_, kLast);
  EXPECT_EQ(committed_, kLast);
  peers_ = {{"b", kUpgraded}};
  keeper.Tick();
  EXPECT_EQ(keeper.current(), kNext);
  EXPECT_EQ(committed_, kNext);
}

TEST_F(VersionKeeperTest, ItDoesNotRiseByItself) {
  peers_ = {{"b", kUpgraded}};
  EXPECT_EQ(Start(kLast).current(), kLast);
  EXPECT_EQ(keeper_->initial(), kLast);
}

TEST_F(VersionKeeperTest, OlderDataIsRaisedAtTheStartButOnlyToTheOldestVersion) {
  peers_ = {{"b", std::nullopt}};
  for (uint32_t stored = 1; stored < kLast; ++stored) {
    format_ = stored;
    EXPECT_EQ(Start(stored, /*setting=*/stored).current(), kLast);
    EXPECT_EQ(format_, kLast);
    EXPECT_EQ(keeper_->initial(), kLast);
  }
}

TEST_F(VersionKeeperTest, EmptyNodesAreANewInstallationOnlyIfAllAre) {
  peers_ = {{"b", kEmpty}, {"c", kUpgraded}};
  EXPECT_EQ(Start(std::nullopt).current(), kLast);
  peers_ = {{"b", kEmpty}, {"c", std::nullopt}};
  EXPECT_EQ(Start(std::nullopt).current(), kLast);
  peers_ = {{"b", kEmpty}, {"c", kEmpty}};
  EXPECT_EQ(Start(std::nullopt, kLast).current(), kLast);
  EXPECT_EQ(Start(std::nullopt).current(), kNext);
  committed_ = kLast;
  EXPECT_EQ(Start(std::nullopt).current(), kLast);
}

TEST_F(VersionKeeperTest, ARollingUpgradeOfNodesWithoutDataIsNoNewInstallation) {
  peers_ = {{"b", kReleaseBefore}};
  VersionKeeper& keeper = Start(std::nullopt);
  peers_ = {{"b", kEmpty}};
  keeper.Tick();
  EXPECT_EQ(keeper.current(), kLast);
  EXPECT_FALSE(keeper.versions().new_installation);
}

TEST_F(VersionKeeperTest, ANodeFollowsOneMemberOfAFixedListButOnlyTheCoordinatorOtherwise) {
  peers_ = {{"b", kFinalized}, {"c", std::nullopt}};
  EXPECT_EQ(Start(kLast).current(), kNext);
  committed_ = kLast;
  EXPECT_EQ(Start(kNext).current(), kLast);
}

TEST_F(VersionKeeperTest, TheCoordinatorComesFirstThenTheDiskThenNewRecords) {
  committed_ = kLast;
  coordinator_ = absl::UnavailableError("no answer");
  VersionKeeper& keeper = Start(kLast);
  EXPECT_TRUE(absl::IsUnavailable(keeper.Finalize().status()));
  EXPECT_EQ(format_, kLast);
  disk_ = std::exchange(coordinator_, absl::OkStatus());
  EXPECT_FALSE(keeper.Finalize().ok());
  EXPECT_EQ(keeper.current(), kLast);
  disk_ = absl::OkStatus();
  keeper.Tick();
  EXPECT_EQ(format_, kNext);
  EXPECT_EQ(keeper.current(), kNext);
}

}  // namespace
}  // namespace skein::cluster

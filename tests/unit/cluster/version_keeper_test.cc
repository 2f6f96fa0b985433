// When the cluster version rises.
#include "cluster/version/version_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace skein::cluster {
namespace {

constexpr NodeVersions kReleaseBefore{1, 1, false};
constexpr NodeVersions kUpgraded{1, kNewestClusterVersion, false};
constexpr NodeVersions kEmpty{1, kNewestClusterVersion, true};
constexpr NodeVersions kFinalized{kNewestClusterVersion, kNewestClusterVersion, false};

class VersionKeeperTest : public testing::Test, public VersionPeers {
 protected:
  VersionKeeper& Start(std::optional<uint32_t> stored, uint32_t setting = 0) {
    const auto raise = [this](uint32_t version) {
      if (disk_.ok()) format_ = version;
      return disk_;
    };
    VersionKeeper& keeper = keeper_.emplace(VersionKeeper::Options{stored, setting, raise, &log_});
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
  uint32_t format_ = 1;
  NullLogger log_;
  std::optional<VersionKeeper> keeper_;
};

TEST_F(VersionKeeperTest, MembersThatCannotAreNamedAndNothingChanges) {
  peers_ = {{"b", kReleaseBefore}, {"c", std::nullopt}, {"d", kUpgraded}};
  committed_ = 1;
  VersionKeeper& keeper = Start(1, kNewestClusterVersion);
  EXPECT_EQ(keeper.Finalize().status().message(),
            "the cluster version stays at 1: node 'b' supports only cluster version 1: upgrade it; "
            "node 'c' is not linked: start it");
  EXPECT_THAT(keeper.Status().blocker, testing::StartsWith("node 'b'"));
  EXPECT_EQ(format_, 1U);
  EXPECT_EQ(committed_, 1U);
  peers_ = {{"b", kUpgraded}};
  keeper.Tick();
  EXPECT_EQ(keeper.current(), kNewestClusterVersion);
  EXPECT_EQ(committed_, kNewestClusterVersion);
}

TEST_F(VersionKeeperTest, ItDoesNotRiseByItself) {
  peers_ = {{"b", kUpgraded}};
  EXPECT_EQ(Start(1).current(), 1U);
  EXPECT_EQ(keeper_->initial(), 1U);
  EXPECT_FALSE(keeper_->Status().waiting.empty());
}

TEST_F(VersionKeeperTest, EmptyNodesAreANewInstallationOnlyIfAllAre) {
  peers_ = {{"b", kEmpty}, {"c", kUpgraded}};
  EXPECT_EQ(Start(std::nullopt).current(), 1U);
  peers_ = {{"b", kEmpty}, {"c", std::nullopt}};
  EXPECT_EQ(Start(std::nullopt).current(), 1U);
  peers_ = {{"b", kEmpty}, {"c", kEmpty}};
  EXPECT_EQ(Start(std::nullopt, 1).current(), 1U);
  EXPECT_EQ(Start(std::nullopt).current(), kNewestClusterVersion);
  committed_ = 1;
  EXPECT_EQ(Start(std::nullopt).current(), 1U);
}

TEST_F(VersionKeeperTest, ARollingUpgradeOfNodesWithoutDataIsNoNewInstallation) {
  peers_ = {{"b", kReleaseBefore}};
  VersionKeeper& keeper = Start(std::nullopt);
  peers_ = {{"b", kEmpty}};
  keeper.Tick();
  EXPECT_EQ(keeper.current(), 1U);
  EXPECT_FALSE(keeper.versions().new_installation);
}

TEST_F(VersionKeeperTest, ANodeFollowsOneMemberOfAFixedListButOnlyTheCoordinatorOtherwise) {
  peers_ = {{"b", kFinalized}, {"c", std::nullopt}};
  EXPECT_EQ(Start(1).current(), kNewestClusterVersion);
  committed_ = 1;
  EXPECT_EQ(Start(kNewestClusterVersion).current(), 1U);
}

TEST_F(VersionKeeperTest, TheCoordinatorComesFirstThenTheDiskThenNewRecords) {
  committed_ = 1;
  coordinator_ = absl::UnavailableError("no answer");
  VersionKeeper& keeper = Start(1);
  EXPECT_TRUE(absl::IsUnavailable(keeper.Finalize().status()));
  EXPECT_EQ(format_, 1U);
  disk_ = std::exchange(coordinator_, absl::OkStatus());
  EXPECT_FALSE(keeper.Finalize().ok());
  EXPECT_EQ(keeper.current(), 1U);
  disk_ = absl::OkStatus();
  keeper.Tick();
  EXPECT_EQ(format_, kNewestClusterVersion);
  EXPECT_EQ(keeper.current(), kNewestClusterVersion);
}

}  // namespace
}  // namespace skein::cluster

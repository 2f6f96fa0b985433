// The evidence of packet loss, and the node that is blamed for it.
#include "cluster/coordinator/link_losses.h"

#include <gmock/gmock.h>

#include <string>
#include <vector>

namespace skein::cluster {
namespace {

constexpr int kProof = LossMeter::kProof;

TEST(LossMeterTest, HeavyLossIsProvedInThreeSecondsAndLightLossNever) {
  LossMeter heavy;
  LossMeter light;
  for (int second = 1; second <= 100; ++second) {
    heavy.Add(100, 30);
    light.Add(100, 10);
    EXPECT_EQ(2 * heavy.evidence() >= kProof, second >= 3) << second;
    EXPECT_EQ(light.evidence(), 0);
  }
}

TEST(LossMeterTest, OnlySegmentsThatArriveClearIt) {
  LossMeter meter;
  for (int second = 0; second < 10; ++second)
    meter.Add(1'000'000, 1'000'000);
  for (int second = 0; second < 100; ++second)
    meter.Add(0, 0);
  EXPECT_EQ(meter.evidence(), kProof);
  for (int second = 0; second < 48; ++second)
    meter.Add(1, 0);
  EXPECT_EQ(meter.evidence(), 0);
}

// As node 0 of four sees it.
class LinkLossesTest : public testing::Test {
 protected:
  LinkLossesTest() {
    for (shard::NodeNumber node = 0; node < 4; ++node) {
      state_.nodes["n" + std::to_string(node)] = {node, "h:1", 1, 1, NodeStatus::kActive};
      if (node != 0) links_.push_back({node});
    }
  }
  void Says(shard::NodeNumber from, shard::NodeNumber to, int evidence) {
    (from == 0 ? links_[to - 1].loss : links_[from - 1].losses[to]) = evidence;
  }
  LinkLosses Losses() const { return {0, links_, state_, {}}; }

  ClusterState state_;
  std::vector<PeerLink> links_;
};

TEST_F(LinkLossesTest, BothEndsOfALinkAddUpAndTheHigherNumberGoes) {
  Says(1, 2, kProof / 2);
  EXPECT_EQ(Losses().FindCulprit(), shard::kNoNode);
  Says(2, 1, kProof / 2);
  EXPECT_EQ(Losses().FindCulprit(), 2);
  EXPECT_THAT(Losses().Describe(2), testing::EndsWith("between it and n1 are lost"));
  EXPECT_EQ(Losses().Describe(3), "");
}

TEST_F(LinkLossesTest, TheNodeWithAnotherLossyLinkGoes) {
  Says(2, 1, kProof);
  Says(0, 1, 1);
  EXPECT_EQ(Losses().FindCulprit(), 1);
}

TEST_F(LinkLossesTest, NoNodeGoesIfLossWouldRemain) {
  Says(0, 1, kProof);
  Says(2, 3, LossMeter::kDoubt);
  EXPECT_EQ(Losses().FindCulprit(), shard::kNoNode);
  EXPECT_EQ(Losses().Describe(0), "");
}

TEST_F(LinkLossesTest, ALongClogIsProofOnlyBesideASecondOneOfTheSameNode) {
  links_[0].clog = Clog::kLong;
  EXPECT_EQ(Losses().FindCulprit(), shard::kNoNode);
  links_[1].up = true;
  links_[1].report.clogs = {{3, Clog::kBrief}};
  EXPECT_EQ(Losses().FindCulprit(), shard::kNoNode);
  links_[1].report.clogs = {{0, Clog::kBrief}};
  EXPECT_EQ(Losses().FindCulprit(), 0);
  EXPECT_THAT(Losses().Describe(0), testing::HasSubstr("between it and n1, n2 are held up"));
}

TEST_F(LinkLossesTest, TheOtherLinksOfBothEndsOfACloggedOneAreProbed) {
  links_[0].clog = Clog::kBrief;
  EXPECT_THAT(Losses().FindPeersToProbe(0), testing::IsEmpty());
  links_[0].clog = Clog::kSuspect;
  EXPECT_THAT(Losses().FindPeersToProbe(0), testing::ElementsAre(2, 3));
  EXPECT_THAT(Losses().FindPeersToProbe(3), testing::ElementsAre(0, 1));
  links_[1].clog = Clog::kBrief;
  EXPECT_THAT(Losses().FindPeersToProbe(0), testing::IsEmpty());
}

TEST_F(LinkLossesTest, LinksOfAnEvictedNodeCountOnlyForItself) {
  Says(1, 2, kProof);
  Says(1, 0, kProof);
  state_.nodes["n2"].status = state_.nodes["n0"].status = NodeStatus::kAway;
  EXPECT_THAT(Losses().Describe(0), testing::HasSubstr("n1"));
}

}  // namespace
}  // namespace skein::cluster

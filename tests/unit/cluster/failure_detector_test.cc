// Three detectors over one state, with links that the test cuts.
#include "cluster/coordinator/failure_detector.h"

#include <algorithm>
#include <set>
#include <string>

#include "gtest/gtest.h"

namespace skein::cluster {
namespace {

constexpr TimeMs kEvictMs = 3'000;

class FailureDetectorTest : public ::testing::Test {
 protected:
  FailureDetectorTest() {
    for (shard::NodeNumber node = 0; node < 3; ++node) {
      state_.nodes[std::to_string(node)] = {node, "h:1", 1, 1, NodeStatus::kActive};
      detectors_.emplace_back(node, kEvictMs);
    }
  }

  bool Hears(int a, int b) const {
    return a != b && !cut_.contains({a, b}) && !cut_.contains({b, a});
  }
  std::vector<PeerLink> LinksOf(int node) const {
    std::vector<PeerLink> links;
    for (shard::NodeNumber peer = 0; peer < 3; ++peer) {
      const bool refused = closed_.contains(peer) && !Hears(node, peer);
      links.push_back({peer, Hears(node, peer), Hears(node, peer) ? now_ : 1, refused});
      if (flapped_at_ != 0 && peer != node && !Hears(node, peer)) {
        links.back().up = true;
        links.back().up_since = flapped_at_;
        links.back().heard_at = std::min(now_, flapped_at_ + 500);
      }
      links.back().hung_up = proxied_ && !Hears(node, peer);
      links.back().confirmed_at = links.back().heard_at;
      for (shard::NodeNumber third = 0; third < 3; ++third) {
        if (Hears(peer, third)) links.back().hears.push_back(third);
      }
    }
    return links;
  }
  // These nodes run, and reach the store. Returns the nodes that are counted afterwards.
  std::string Run(const std::vector<int>& nodes, TimeMs ms) {
    for (const TimeMs end = now_ + ms; now_ < end; now_ += 100) {
      for (const int node : nodes) {
        detectors_[node].Observe(LinksOf(node), now_);
        detectors_[node].Judge(now_, &state_);
        NodeEntry& own = state_.nodes[std::to_string(node)];
        const std::string why = own.counted() ? detectors_[node].WhyYield(state_) : "";
        if (!why.empty()) own.SetAway(now_, why);
        ++state_.version;
      }
    }
    std::string counted;
    for (const auto& [name, node] : state_.nodes)
      counted += node.counted() ? name : "";
    return counted;
  }

  ClusterState state_;
  std::vector<FailureDetector> detectors_;
  std::set<std::pair<int, int>> cut_;
  std::set<int> closed_;
  bool proxied_ = false;   // the cut links were closed in order
  TimeMs flapped_at_ = 0;  // the cut links came up then, and fell silent 500 ms later
  TimeMs now_ = 100'000;
};

TEST_F(FailureDetectorTest, OfTwoUnlinkedMembersTheHigherNumberStepsAside) {
  cut_ = {{0, 2}};
  EXPECT_EQ(Run({0, 1, 2}, kEvictMs + 1'000), "012");
  EXPECT_EQ(Run({0, 1, 2}, 60'000), "01");
  EXPECT_TRUE(state_.nodes["2"].why.starts_with("it had no link for 4"));
}

TEST_F(FailureDetectorTest, ALinkThatIsUpForAMomentDoesNotRestartTheWait) {
  cut_ = {{0, 2}};
  EXPECT_EQ(Run({0, 1, 2}, kEvictMs), "012");
  flapped_at_ = now_;
  EXPECT_EQ(Run({0, 1, 2}, 500 + PeerLink::kHeardMs), "012");
  EXPECT_EQ(Run({0, 1, 2}, 100), "01");
}

TEST_F(FailureDetectorTest, TheLowerNumberStepsAsideForAPeerThatDoesNot) {
  cut_ = {{0, 2}};
  EXPECT_EQ(Run({0, 1}, 60'000), "12");
}

TEST_F(FailureDetectorTest, AMemberWithALastCopyDoesNotGoFirst) {
  state_.rows.push_back({{1, 2, {{2, 1}}}, 1});
  cut_ = {{0, 2}};
  EXPECT_EQ(Run({0, 1, 2}, 60'000), "12");
}

TEST_F(FailureDetectorTest, ANodeThatIsCutOffIsCountedOutAndRemovesNobody) {
  cut_ = {{0, 1}, {0, 2}};
  EXPECT_EQ(Run({0, 1, 2}, kEvictMs), "012");
  EXPECT_EQ(Run({0, 1, 2}, 100), "12");
  EXPECT_EQ(Run({0, 1, 2}, 60'000), "12");
  EXPECT_TRUE(detectors_[0].IsCutOff(state_));
}

TEST_F(FailureDetectorTest, AClosedPortEvictsAtOnceOnlyWithAMajority) {
  cut_ = {{0, 2}, {1, 2}};
  closed_ = {2};
  EXPECT_EQ(Run({0, 1}, 100), "01");
  cut_.insert({0, 1});
  closed_.insert(1);
  EXPECT_EQ(Run({0}, kEvictMs), "01");
  EXPECT_EQ(Run({0}, 300), "0");
}

TEST_F(FailureDetectorTest, AStoppingNodeThatHasHungUpIsEvictedOnlyByAMajority) {
  state_.nodes["2"].status = NodeStatus::kStopping;
  proxied_ = true;
  cut_ = {{0, 1}, {0, 2}};
  EXPECT_EQ(Run({0, 1, 2}, 500), "012");
  cut_ = {{0, 2}, {1, 2}};
  EXPECT_EQ(Run({0, 1}, 100), "01");
}

TEST_F(FailureDetectorTest, ANodeWhoseConnectionsAreRefusedEvictsNobody) {
  cut_ = {{0, 1}, {0, 2}};
  closed_ = {1, 2};
  EXPECT_EQ(Run({0, 1, 2}, 60'000), "12");
}

TEST_F(FailureDetectorTest, ANodeThatIsNotCountedDoesNotWaitForTheDeadForEver) {
  cut_ = {{0, 1}, {0, 2}};
  state_.nodes["0"].status = NodeStatus::kAway;
  EXPECT_EQ(Run({0}, PeerLink::kHeardMs + kEvictMs), "12");
  EXPECT_EQ(Run({0}, 200), "");
  EXPECT_EQ(detectors_[0].FindUnlinked(state_), nullptr);
}

TEST_F(FailureDetectorTest, ASuspicionCountsOnlyWhileItCanBeAnswered) {
  cut_ = {{0, 1}, {0, 2}};
  Run({0}, kEvictMs + 200);
  detectors_[0].OnStoreSilent();
  Run({}, 60'000);
  EXPECT_EQ(Run({0}, 2'000), "012");
}

}  // namespace
}  // namespace skein::cluster

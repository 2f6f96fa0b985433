// RebalancePlan against a model of clients behind different load balancers.
#include "broker/admin/cluster/rebalance_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <random>

#include "broker/admin/cluster/rebalancer.h"

namespace skein::admin {
namespace {

using PlanState = RebalancePlan::State;

class ModelFleet {
 public:
  explicit ModelFleet(const std::vector<size_t>& counts, uint32_t seed = 1) : random_(seed) {
    for (const size_t count : counts) {
      nodes_.emplace_back(count, 0);
      total_ += count;
    }
  }

  void RunSeconds(int seconds) {
    for (int i = 0; i < seconds; ++i, now_ += 1'000) {
      for (; !offline_.empty() && offline_.front().back_at <= now_; offline_.pop_front())
        nodes_[balancer(offline_.front().node)].push_back(offline_.front().closes);
      for (size_t node = 0; node < nodes_.size(); ++node)
        seen.sockets[std::to_string(node)] = std::ssize(nodes_[node]);
      for (const RebalancePlan::Order& order : plan.Step(seen, now_))
        Close(std::stoul(order.node), order.count);
    }
  }
  bool IsWithinPercent(size_t percent) const {
    return std::all_of(nodes_.begin(), nodes_.end(), [&](const auto& node) {
      const size_t share = node.size() * nodes_.size() * 100;
      return share >= total_ * (100 - percent) && share <= total_ * (100 + percent);
    });
  }
  size_t Emptiest() const {
    const auto fewer = [](const auto& a, const auto& b) { return a.size() < b.size(); };
    return std::min_element(nodes_.begin(), nodes_.end(), fewer) - nodes_.begin();
  }
  size_t AnyOf(size_t count) { return random_() % count; }
  void Add(size_t node, size_t count) {
    nodes_[node].resize(nodes_[node].size() + count);
    total_ += count;
  }

  RebalancePlan plan{{.drain_rate = 1'000, .move_wait_ms = 5'000}};
  RebalancePlan::Seen seen{.sockets = {}, .automatic = true};
  // Returns the next node of a client of that node.
  std::function<size_t(size_t)> balancer = [this](size_t) { return AnyOf(nodes_.size()); };
  TimeMs reconnect_ms = 1'000;
  int closed = 0;
  int most_closes = 0;  // of one client

 private:
  struct Offline {
    TimeMs back_at;
    size_t node;
    int closes;
  };

  void Close(size_t node, int64_t count) {
    for (; count > 0; --count, ++closed, nodes_[node].pop_front()) {
      offline_.push_back({now_ + reconnect_ms, node, nodes_[node].front() + 1});
      most_closes = std::max(most_closes, offline_.back().closes);
    }
  }

  std::mt19937 random_;
  std::vector<std::deque<int>> nodes_;  // how often each client was closed, the oldest first
  std::deque<Offline> offline_;
  size_t total_ = 0;
  TimeMs now_ = 0;
};

std::vector<size_t> OneEmptyAmong(size_t nodes, size_t clients) {
  std::vector<size_t> counts(nodes, clients / (nodes - 1));
  counts.back() = 0;
  return counts;
}

TEST(RebalancePlanTest, RandomClientsSpreadWithinTwoMinutes) {
  for (const std::vector<size_t>& counts : {{667, 667, 666, 0, 0},
                                            {0, 750, 1'250},
                                            {2'000, 0, 0},
                                            OneEmptyAmong(12, 2'000),
                                            OneEmptyAmong(30, 2'000)}) {
    for (uint32_t seed = 1; seed <= 20; ++seed) {
      SCOPED_TRACE(testing::Message() << counts.size() << " nodes, seed " << seed);
      ModelFleet fleet(counts, seed);
      fleet.RunSeconds(115);
      fleet.seen.obstacle = "the last clients reconnect";
      fleet.RunSeconds(5);
      EXPECT_TRUE(fleet.IsWithinPercent(20)) << fleet.plan.reason();
      EXPECT_LT(fleet.closed, 4'000);
    }
  }
}

TEST(RebalancePlanTest, ALeastConnectionsBalancerCostsOnlyTheSurplus) {
  ModelFleet fleet(OneEmptyAmong(30, 290'000));
  fleet.balancer = [&](size_t) { return fleet.Emptiest(); };
  fleet.RunSeconds(120);
  EXPECT_TRUE(fleet.IsWithinPercent(10));
  EXPECT_LT(fleet.closed, 10'000);
}

TEST(RebalancePlanTest, ARoundOfTenMillionClientsKeepsToTheDrainRate) {
  RebalancePlan plan({.drain_rate = 1'000});
  plan.Begin();
  const RebalancePlan::Seen seen{{{"a", 10'000'000}, {"b", 0}}};
  EXPECT_EQ(plan.Step(seen, 0).at(0).count, 10'000);
  EXPECT_TRUE(plan.Step(seen, 9'000).empty());
  EXPECT_EQ(plan.state(), PlanState::kRunning);
}

TEST(RebalancePlanTest, ClientsThatReturnToTheirNodeAreLeftAlone) {
  ModelFleet fleet({1'500, 500, 0});
  fleet.balancer = [](size_t node) { return node; };
  fleet.RunSeconds(3'600);
  ++fleet.seen.state_version;
  fleet.RunSeconds(3'600);
  EXPECT_EQ(fleet.plan.state(), PlanState::kStopped);
  EXPECT_LT(fleet.closed, 100);
  EXPECT_EQ(fleet.most_closes, 1);
}

TEST(RebalancePlanTest, ANodeThatTheBalancerLacksIsFilledAfterItsFirstClients) {
  ModelFleet fleet({1'000, 1'000, 0});
  size_t used = 2;
  fleet.balancer = [&](size_t) { return fleet.AnyOf(used); };
  fleet.RunSeconds(1'000);
  EXPECT_EQ(fleet.plan.state(), PlanState::kStopped);
  used = 3;
  fleet.Add(2, 5);
  fleet.RunSeconds(120);
  EXPECT_TRUE(fleet.IsWithinPercent(11));
}

TEST(RebalancePlanTest, ClientsWithALongBackOffAreWaitedFor) {
  ModelFleet fleet({1'000, 1'000, 0});
  fleet.reconnect_ms = 40'000;
  fleet.RunSeconds(600);
  EXPECT_TRUE(fleet.IsWithinPercent(11));
}

TEST(RebalancePlanTest, NothingIsClosedDuringARolloutAndARunGoesOnAfterIt) {
  ModelFleet fleet({1'000, 1'000, 0});
  for (const PlanState state : {PlanState::kIdle, PlanState::kPaused}) {
    const int before = fleet.closed;
    for (int pod = 0; pod < 6; ++pod) {
      fleet.seen.obstacle = pod % 2 == 0 ? "a node is offline" : "";
      fleet.seen.state_version += pod % 2;  // it has restarted between two looks
      fleet.RunSeconds(5);
      fleet.seen.obstacle = "";
      fleet.RunSeconds(20);
    }
    EXPECT_EQ(fleet.closed, before);
    EXPECT_EQ(fleet.plan.state(), state);
    fleet.RunSeconds(10);
    EXPECT_GT(fleet.closed, before);
  }
}

TEST(RebalancePlanTest, FewSocketsAndSmallDifferencesAreIgnored) {
  for (const std::vector<size_t>& counts :
       {std::vector<size_t>{72, 0, 0}, {0, 0}, {1'140, 1'000, 860}, {60, 50, 40}}) {
    ModelFleet fleet(counts);
    fleet.RunSeconds(120);
    EXPECT_EQ(fleet.closed, 0);
  }
}

TEST(RebalancePlanTest, WithoutAutoOnlyAnOperatorBeginsARun) {
  ModelFleet fleet({1'000, 1'000, 0});
  fleet.seen.automatic = false;
  fleet.RunSeconds(120);
  EXPECT_EQ(fleet.closed, 0);
  ++fleet.seen.state_version;
  fleet.plan.Begin();
  fleet.RunSeconds(1);
  EXPECT_GT(fleet.closed, 0);
  fleet.RunSeconds(90);
  EXPECT_TRUE(fleet.IsWithinPercent(11));
  EXPECT_EQ(fleet.plan.state(), PlanState::kIdle);
}

TEST(RebalancePlanTest, AllNodesMustBeSettledOnOneRelease) {
  ClusterSurvey survey;
  survey.status.state_version = 1;
  survey.status.members = {{.node = "a", .self = true, .sockets = 9}, {.node = "b"}};
  PeerView& peer = survey.peers["b"];
  EXPECT_FALSE(SeenForRebalance(survey, true).sockets.contains("b")) << "unknown is not 0";
  EXPECT_EQ(SeenForRebalance(survey, true).obstacle, "b runs another release");
  survey.status.members[1].sockets = 7;
  EXPECT_EQ(SeenForRebalance(survey, true).obstacle, "");
  EXPECT_FALSE(SeenForRebalance(survey, true).automatic);
  peer.rebalance = ops::RebalanceStatus{ops::RebalanceMode::kAuto};
  EXPECT_TRUE(SeenForRebalance(survey, true).automatic);
  peer.version = "next";
  EXPECT_EQ(SeenForRebalance(survey, true).obstacle, "b runs another release");
  survey.status.unsettled = ops::Texts{"b is away"};
  EXPECT_EQ(SeenForRebalance(survey, true).obstacle, "the cluster has not settled: b is away");
}

}  // namespace
}  // namespace skein::admin

// How evenly partitions are dealt, and how little a change of the nodes moves.
#include "cluster/coordinator/placement.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "gmock/gmock.h"

namespace skein::cluster {
namespace {

class PlacementTest : public testing::Test {
 protected:
  static constexpr size_t kPartitions = 256;

  PlacementTest() { state_.rows.resize(kPartitions); }

  static std::string Pod(size_t number) { return "mq-skeinmq-" + std::to_string(number); }
  static int Spread(const std::vector<int>& loads) {
    return *absl::c_max_element(loads) - *absl::c_min_element(loads);
  }

  void Resize(size_t nodes) {
    while (state_.nodes.size() > nodes)
      state_.nodes.erase(Pod(state_.nodes.size() - 1));
    for (size_t number = state_.nodes.size(); number < nodes; ++number) {
      NodeEntry& node = state_.nodes[Pod(number)];
      node = {static_cast<shard::NodeNumber>(number), "h:1", 1, 1, NodeStatus::kActive};
      node.shards = shards_;
      node.zone = "zone" + std::to_string(number % zones_);
    }
  }

  struct Moved {
    size_t owners = 0;
    size_t copies = 0;
  };
  // Carries out what is wanted.
  Moved Settle(TimeMs now = 0) {
    StoreDeal(policy_, now, &state_);
    const Deal wanted = WantedBy(state_, policy_, now);
    Moved moved;
    for (size_t partition = 0; partition < kPartitions; ++partition) {
      const replication::Row old = state_.rows[partition].row;
      state_.rows[partition] = {{1, wanted[partition].front(), {}}, 1};
      moved.owners += old.owner == wanted[partition].front() ? 0 : 1;
      for (const shard::NodeNumber node : wanted[partition]) {
        moved.copies += old.Has({node, 1}) ? 0 : 1;
        state_.rows[partition].row.in_sync.push_back({node, 1});
      }
    }
    state_ = ParseState(Format(state_)).value();
    return moved;
  }

  void ExpectEven() const {
    std::vector<int> owned(state_.nodes.size());
    std::vector<int> copies = owned;
    std::vector<std::vector<int>> shards(owned.size(), std::vector<int>(shards_));
    for (size_t partition = 0; partition < kPartitions; ++partition) {
      const replication::Row& row = state_.rows[partition].row;
      ++owned[row.owner];
      ++shards[row.owner][partition % shards_];
      for (const replication::Copy& copy : row.in_sync)
        ++copies[copy.node];
    }
    EXPECT_LE(Spread(owned), 1);
    EXPECT_LE(Spread(copies), 2);
    for (const std::vector<int>& of_node : shards)
      EXPECT_LE(Spread(of_node), 1);
  }

  ClusterState state_;
  CopyPolicy policy_;
  uint32_t shards_ = 16;
  size_t zones_ = 1;
};

TEST_F(PlacementTest, EachStepToThirtyNodesAndBackIsEvenAndMovesLittleMoreThanOneShare) {
  Resize(2);
  Settle();
  for (size_t step = 3; step < 58; ++step) {
    const size_t nodes = std::min(step, 60 - step);
    SCOPED_TRACE(step);
    const size_t share = kPartitions / std::max(nodes, state_.nodes.size()) + 1;
    Resize(nodes);
    const Moved moved = Settle();
    ExpectEven();
    EXPECT_LE(moved.owners, share * 14 / 10);
    EXPECT_LE(moved.copies, 2 * share * 14 / 10);
  }
}

TEST_F(PlacementTest, ShardsAreEvenWhateverTheirNumber) {
  for (const uint32_t shards : {3, 6, 32, 64}) {
    SCOPED_TRACE(shards);
    shards_ = shards;
    Resize(0);
    Resize(6);
    Settle();
    ExpectEven();
  }
}

TEST_F(PlacementTest, CopiesAreInDifferentZonesAndThenOnDifferentMachines) {
  zones_ = 2;
  policy_.copies = 3;
  for (const size_t nodes : {6, 9, 7}) {
    Resize(nodes);
    for (auto& [name, node] : state_.nodes)
      node.machine = std::to_string(node.number % 4);
    Settle();
    for (const auto& row : state_.deal)
      EXPECT_THAT((std::set<int>{row[0] % 4, row[1] % 4, row[2] % 4}), testing::SizeIs(3));
  }
  policy_.copies = 2;
  for (const auto& row : WantedBy(state_, policy_, 0))
    EXPECT_NE(row[0] % 2, row[1] % 2);
}

TEST_F(PlacementTest, AJoiningNodeGetsItsCopiesBeforeAnyOwnerChanges) {
  Resize(3);
  Settle();
  Resize(5);
  state_.nodes[Pod(3)].status = state_.nodes[Pod(4)].status = NodeStatus::kJoining;
  EXPECT_EQ(Settle().owners, 0U);
  state_.nodes[Pod(3)].status = state_.nodes[Pod(4)].status = NodeStatus::kActive;
  EXPECT_EQ(Settle().copies, 0U);
  ExpectEven();
}

TEST_F(PlacementTest, TheOthersShareAnOfflineNodesPartitionsAndCopyNothing) {
  for (size_t nodes = 1; nodes <= 6; ++nodes) {
    Resize(nodes);
    Settle();
  }
  const ClusterState before = state_;
  state_.nodes[Pod(5)].status = NodeStatus::kAway;
  EXPECT_EQ(Settle().copies, 0U);
  std::vector<int> owned(5);
  for (const RowEntry& entry : state_.rows)
    ++owned.at(entry.row.owner);
  EXPECT_LE(Spread(owned), 8);
  state_.nodes[Pod(5)].status = NodeStatus::kActive;
  Settle();
  EXPECT_TRUE(state_ == before);
}

TEST_F(PlacementTest, ANodeThatWasGivenUpKeepsThePartitionsThatWereOfflineWithIt) {
  shards_ = 1;
  Resize(3);
  Settle();
  state_.nodes[Pod(0)].status = state_.nodes[Pod(2)].status = NodeStatus::kAway;
  StoreDeal(policy_, policy_.replace_after_ms, &state_);
  for (RowEntry& entry : state_.rows) {
    if (entry.row.Has({1, 1})) entry.row = {2, 1, {{1, 1}}};
  }
  state_.nodes[Pod(0)].status = NodeStatus::kJoining;
  StoreDeal(policy_, policy_.replace_after_ms, &state_);
  for (size_t partition = 0; partition < kPartitions; ++partition)
    EXPECT_TRUE(state_.rows[partition].row.owner == 1 || state_.deal[partition].front() == 0);
}

TEST_F(PlacementTest, ADrainedNodeLeavesWithoutAFurtherMove) {
  Resize(5);
  Settle();
  state_.nodes[Pod(4)].status = NodeStatus::kDraining;
  Settle();
  Resize(4);
  const Moved moved = Settle();
  EXPECT_EQ(moved.owners + moved.copies, 0U);
}

TEST_F(PlacementTest, NodesWithOtherClocksOrSettingsDoNotUndoADeal) {
  policy_.copies = 3;
  Resize(5);
  Settle();
  state_.nodes[Pod(4)].status = NodeStatus::kAway;
  Settle(policy_.replace_after_ms);
  const ClusterState before = state_;
  StoreDeal({.copies = 2}, policy_.replace_after_ms - 1, &state_);
  EXPECT_TRUE(state_ == before);
}

TEST_F(PlacementTest, TheFirstDealEvensOutWhatAnOlderVersionHasPlaced) {
  shards_ = 2;
  Resize(12);
  const Deal by_rank = WantedBy(state_, policy_, 0, Deal(kPartitions));
  for (size_t partition = 0; partition < kPartitions; ++partition)
    state_.rows[partition] = {{1, by_rank[partition].front(), {}}, 1};
  for (size_t number = 1; number < 12; ++number)
    state_.nodes[Pod(number)].shards = 0;  // an older state has none
  EXPECT_LE(Settle().owners, kPartitions / 6);
  ExpectEven();
}

TEST_F(PlacementTest, ANewClusterHasThreeCopiesAndAnyOtherKeepsItsNumber) {
  const auto chosen = [this](size_t configured, size_t min_copies = 1) {
    return ChooseCopies({configured, min_copies}, ParseState(Format(state_)).value()).copies;
  };
  EXPECT_EQ(chosen(0), 3);
  state_.version = 1;
  EXPECT_EQ(chosen(0), 2);
  EXPECT_EQ(chosen(0, /*min_copies=*/3), 3);
  Resize(5);
  policy_.copies = 4;
  Settle();
  EXPECT_EQ(chosen(0), 4);
  state_.copies = 1;
  EXPECT_EQ(chosen(0), 1);
  EXPECT_EQ(chosen(5), 5);
}

TEST_F(PlacementTest, ASmallClusterLacksNoCopyButOneWithAFailedNodeDoes) {
  policy_ = ChooseCopies({.copies = 0}, state_);
  Resize(2);
  EXPECT_EQ(policy_.DueCopies(state_), 2);
  EXPECT_EQ(ChooseCopies({.copies = 3}, state_).DueCopies(state_), 3);
  NodeEntry& failed = state_.nodes.at(Pod(0));
  failed.SetAway(1, "it is silent");
  const TimeMs late = 2 * policy_.replace_after_ms;
  Resize(3);
  EXPECT_FALSE(MayForget(failed, state_, policy_, late));
  EXPECT_EQ(policy_.DueCopies(state_), 3);
  Resize(4);
  EXPECT_TRUE(MayForget(failed, state_, policy_, late));
  Resize(2);
  failed.since = 0;  // it was scaled away
  EXPECT_TRUE(MayForget(failed, state_, policy_, late));
}

// The fixture of cluster state 4.
TEST_F(PlacementTest, AStoredDealIsReadAndWrittenBackUnchanged) {
  std::string text =
      R"({"cluster_version":5,"deal":"0,1 1,0","dealt_for":"1f","format":4,"id":"x","nodes":{)"
      R"("a":{"address":"h:1","life":1,"number":0,"shards":2,"since":0,"state":"active",)"
      R"("store":"1"}},"rows":"1/1:0 1/1:0","version":7})";
  const ClusterState state = ParseState(text).value();
  EXPECT_EQ(state.deal, (Deal{{0, 1}, {1, 0}}));
  EXPECT_EQ(Format(state), text);
  EXPECT_TRUE(absl::IsDataLoss(ParseState(text.erase(text.find(" 1,0"), 4)).status()));
}

}  // namespace
}  // namespace skein::cluster

// What operators are told about copies that are missing, and about queues that do not fit.
#include "cluster/coordinator/missing_copies.h"

#include "cluster/coordinator/placement.h"
#include "cluster/coordinator/queue_room.h"
#include "gmock/gmock.h"

namespace skein::cluster {
namespace {

class MissingCopiesTest : public ::testing::Test {
 protected:
  static constexpr TimeMs kWall = 1'000'000'000;

  // Node a owns all four partitions, and b has no copy yet.
  MissingCopiesTest() {
    state_.nodes["a"] = {0, "h:1", 1, 1, NodeStatus::kActive};
    state_.nodes["b"] = {1, "h:2", 1, 1, NodeStatus::kActive};
    state_.rows.assign(4, {replication::Row{1, 0, {{0, 1}}}, 1});
  }
  std::vector<std::string> Causes(const std::vector<PeerLink>& links = {}) {
    ++state_.version;
    rows_.Update(state_, kWall);
    missing_.Update(state_, rows_.counts());
    return missing_.Explain(state_, rows_.counts(), links, kWall);
  }

  ClusterState state_;
  RowFeed rows_{0, {}};
  MissingCopies missing_{0, {}};
};

TEST_F(MissingCopiesTest, NamesTheNodeThatIsOfflineOrLacking) {
  EXPECT_THAT(Causes(),
              testing::ElementsAre(testing::HasSubstr("4 partitions are being copied to b")));
  state_.nodes["b"].SetAway(kWall - 100'000, "");
  EXPECT_THAT(Causes(), testing::ElementsAre(testing::ContainsRegex("wait for b.* in 200 s")));
  state_.nodes.erase("b");
  EXPECT_THAT(Causes(), testing::ElementsAre(testing::HasSubstr("cluster.copies needs 2 nodes")));
}

TEST_F(MissingCopiesTest, ASnapshotThatWasGivenUpIsNamedOnEveryNodeUntilItIsMade) {
  const auto names_it = testing::Contains(testing::ContainsRegex("a .* partition 2 to b.*: slow"));
  missing_.OnGivenUp(2, 1, "slow");
  EXPECT_THAT(Causes(), names_it);
  PeerLink from_a{.node = 0, .up = true};
  from_a.report.copy_problem = missing_.Problem(state_);
  EXPECT_THAT(MissingCopies(1, {}).Explain(state_, {}, {from_a}, kWall), names_it);
  state_.rows[2].row = state_.rows[2].row.With({1, 1});
  EXPECT_THAT(Causes(), testing::Not(names_it));
}

class QueueRoomTest : public testing::Test {
 protected:
  static constexpr uint64_t kPercent = 16'000;

  void Fill(const std::vector<std::string>& nodes, uint64_t percent) {
    shard::NodeNumber number = 0;
    for (const std::string& node : nodes) {
      state_.nodes[node] = {.number = number++, .status = NodeStatus::kActive};
      loads_[node] = {percent * kPercent, 100 * kPercent};
    }
    state_.rows.resize(256);
    StoreDeal({}, /*now=*/0, &state_);
    for (uint32_t partition = 0; partition < 256; ++partition)
      state_.rows[partition].row.owner = state_.deal[partition].front();
  }
  QueueExcess ExcessWithout(const std::string& first_leaver) {
    return FindQueueExcess(state_, loads_,
                           [&](const std::string& node) { return node < first_leaver; });
  }

  ClusterState state_;
  QueueLoads loads_;
};

TEST_F(QueueRoomTest, ManySmallQueuesAreSpreadOverTheNodesThatStay) {
  Fill({"0", "1", "2", "3", "4"}, 50);
  EXPECT_EQ(ExcessWithout("3").bytes, 0U);
  Fill({"0", "1", "2", "3", "4"}, 80);
  EXPECT_NEAR(static_cast<double>(ExcessWithout("3").bytes), 1'900'000, 256);
  EXPECT_THAT(ExcessWithout("3").text,
              testing::ContainsRegex("'0' .*'1' .*'2' .*room for 1500000"));
  loads_["0"] = {};  // it has not reported yet
  EXPECT_THAT(ExcessWithout("3").text, testing::StartsWith("node '1'"));
}

TEST_F(QueueRoomTest, OneLargeQueueGoesToOneNode) {
  Fill({"0", "1", "2"}, 54);
  EXPECT_EQ(ExcessWithout("2").bytes, 0U);
  uint32_t partition = 0;
  while (state_.rows[partition].row.owner != 2)
    ++partition;
  loads_["2"].largest_partitions[partition] = 54 * kPercent;
  EXPECT_NEAR(static_cast<double>(ExcessWithout("2").bytes), 228'000, 256);
}

TEST_F(QueueRoomTest, ANodeWithoutQueuesMayLeaveFullNodes) {
  Fill({"0", "1", "2"}, 99);
  loads_["2"].used = 0;
  EXPECT_EQ(ExcessWithout("2").bytes, 0U);
}

TEST_F(QueueRoomTest, ASingleNodeNeedsNoHeadroom) {
  Fill({"0"}, 90);
  EXPECT_EQ(ExcessWithout("0").bytes, 0U);
}

}  // namespace
}  // namespace skein::cluster

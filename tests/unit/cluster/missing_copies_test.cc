// What operators are told about copies that are missing, and about queues that do not fit.
#include "cluster/coordinator/missing_copies.h"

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

TEST(QueueRoomTest, TheQueuesOfAllHaveToFitIntoThoseThatStay) {
  const auto five_at = [](uint64_t used) {
    QueueLoads loads;
    for (const char* node : {"0", "1", "2", "3", "4"})
      loads[node] = {{used, 1'600}};
    return loads;
  };
  const auto first_three = [](const std::string& node) { return node < "3"; };
  EXPECT_TRUE(CheckQueuesFit(five_at(880), first_three).ok());
  QueueLoads loads = five_at(1'280);
  EXPECT_THAT(std::string(CheckQueuesFit(loads, first_three).message()),
              testing::ContainsRegex("hold 6400 bytes.* 3 nodes .* room for 4500"));
  loads["0"] = {};  // of an older release
  EXPECT_TRUE(CheckQueuesFit(loads, first_three).ok());
}

}  // namespace
}  // namespace skein::cluster

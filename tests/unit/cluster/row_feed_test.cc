#include "cluster/coordinator/row_feed.h"

#include "gmock/gmock.h"

namespace skein::cluster {
namespace {

// Three active nodes, and one partition that has no owner yet.
ClusterState ThreeActiveNodes() {
  ClusterState state;
  for (const char* const name : {"a", "b", "c"}) {
    const auto number = static_cast<shard::NodeNumber>(state.nodes.size());
    state.nodes[name] = {number, "h:1", 1, 1, NodeStatus::kActive};
  }
  state.rows.resize(1);
  return state;
}

// holders: the owner first.
RowFeed::Counts CountsWith(ClusterState state, const std::vector<shard::NodeNumber>& holders,
                           TimeMs wall = 1) {
  state.rows[0].row = {1, holders.front(), {}};
  for (const shard::NodeNumber node : holders)
    state.rows[0].row = state.rows[0].row.With({node, 1});
  RowFeed feed(0, CopyPolicy());
  feed.Update(state, wall);
  return feed.counts();
}

TEST(RowFeedTest, CountsTheMovesAndCopiesOfAllNodes) {
  const ClusterState state = ThreeActiveNodes();
  const std::vector<shard::NodeNumber> wanted = WantedBy(state, CopyPolicy(), 1).front();
  EXPECT_EQ(CountsWith(state, wanted).to_move, 0U);
  EXPECT_EQ(CountsWith(state, wanted).to_copy, 0U);
  EXPECT_EQ(CountsWith(state, {wanted[1], wanted[0]}).to_move, 1U);
  EXPECT_EQ(CountsWith(state, {wanted[0]}).to_copy, 1U);
  EXPECT_EQ(CountsWith(state, {0, 1, 2}).to_copy, 1U) << "a spare copy";
}

TEST(RowFeedTest, AnOfflineNodeIsRetiredWhenItsCopiesAreReplaced) {
  ClusterState state = ThreeActiveNodes();
  state.nodes["c"].SetAway(0, "");
  const TimeMs late = CopyPolicy().replace_after_ms;
  EXPECT_THAT(CountsWith(state, {0, 1}).retired, testing::IsEmpty());
  EXPECT_THAT(CountsWith(state, {0, 2}, late).retired, testing::IsEmpty());
  EXPECT_THAT(CountsWith(state, {0, 1}, late).retired, testing::ElementsAre(2));
}

}  // namespace
}  // namespace skein::cluster

// What becomes of the keys and the backups of 43dda70.
#include "cluster/upgrade/state1.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace skein::cluster {
namespace {

State1Keys KeysOfTwoNodes() {
  return {{{"config", R"({"format":1,"id":"c1","partitions":4})"},
           {"nodes/a", R"({"address":"h:1","number":0})"},
           {"nodes/b", R"({"address":"h:2","number":3})"},
           {"live/b", R"({"address":"h:2","number":3,"state":"active"})"},
           {"table/00000", R"({"epoch":1,"node":0})"},
           {"table/00001", R"({"epoch":7,"node":3})"},
           {"table/00002", R"({"epoch":2,"node":1})"}}};
}

TEST(State1Test, EachOwnerGetsItsPartitionsWhenItRegisters) {
  const auto parsed = ParseState1(KeysOfTwoNodes(), 5);
  ASSERT_TRUE(parsed.ok() && parsed->has_value());
  const State1 old = parsed->value_or(State1());
  EXPECT_THAT(old.running, testing::ElementsAre("b"));
  ClusterState state = old.state;
  EXPECT_EQ(state.cluster_version, kOldestClusterVersion);
  EXPECT_EQ(*ParseState(Format(state)), state);
  ASSERT_TRUE(Register("b", {0, "h:2", 77}, &state, /*restored=*/true).ok());
  EXPECT_EQ(state.rows[1].row.in_sync, (replication::Copies{{3, 77}}));
  EXPECT_EQ(state.rows[0].row.in_sync, (replication::Copies{{0, 0}}));
  EXPECT_EQ(state.rows[2].row.owner, shard::kNoNode);  // its node was removed
  EXPECT_EQ(state.rows[3].row.owner, shard::kNoNode);
}

TEST(State1Test, AKeyThatMakesNoSenseIsNamed) {
  for (const auto& [key, value] :
       std::map<std::string, std::string>{{"config", "["},
                                          {"nodes/c", R"({"number":3})"},
                                          {"nodes/d", R"({"number":-1})"},
                                          {"table/00001", R"({"epoch":"7","node":3})"},
                                          {"table/00004", R"({"epoch":7,"node":3})"}}) {
    State1Keys keys = KeysOfTwoNodes();
    keys.values[key] = value;
    EXPECT_THAT(ParseState1(keys, 0).status().ToString(), testing::HasSubstr("'" + key + "'"));
  }
}

TEST(State1Test, KeysThatWereReplacedAreNoCluster) {
  EXPECT_FALSE(ParseState1({}, 0)->has_value());
  EXPECT_FALSE(ParseState1({{{"config", R"({"format":2})"}}}, 0)->has_value());
}

TEST(State1Test, APartitionGoesToTheFirstBackupThatHasSessionsInIt) {
  ClusterState state = AwaitBackups("c1/x", 4);
  EXPECT_THAT(*ClaimFromBackup("a", {0, 1}, 5, &state), testing::IsEmpty());
  EXPECT_THAT(*ClaimFromBackup("b", {1, 2}, 5, &state), testing::ElementsAre(1));
  const ClusterState before = state;
  EXPECT_THAT(*ClaimFromBackup("a", {0, 1}, 6, &state), testing::IsEmpty());
  EXPECT_EQ(state, before);
  EXPECT_EQ(CopiesOf("a", state), 2U);
  EXPECT_EQ(CopiesOf("b", state), 1U);
  EXPECT_EQ(state.LivingCopies(state.rows[3].row), 0U);
  EXPECT_EQ(*ParseState(Format(state)), state);
}

}  // namespace
}  // namespace skein::cluster

// The rules by which the cluster's state changes, and its text.
#include "cluster/coordinator/cluster_state.h"

#include <algorithm>
#include <string>

#include "cluster/coordinator/placement.h"
#include "gmock/gmock.h"

namespace skein::cluster {
namespace {

using replication::Copy;
using replication::Row;
using ::testing::AnyOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr TimeMs kAfter = CopyPolicy().replace_after_ms;

NodeEntry Entry(replication::StoreId store, NodeStatus status = NodeStatus::kActive) {
  NodeEntry entry;
  entry.address = "h:1";
  entry.store = store;
  entry.life = 1;
  entry.status = status;
  return entry;
}

// Nodes a, b, c with the data directories 10, 11, 12, and no owner of anything.
ClusterState Three(uint32_t partitions = 16) {
  ClusterState state;
  state.id = "x";
  state.rows.resize(partitions);
  for (int i = 0; i < 3; ++i)
    EXPECT_EQ(*Register(std::string(1, static_cast<char>('a' + i)),
                        Entry(static_cast<replication::StoreId>(10 + i)), &state),
              0u);
  return state;
}

TEST(ClusterStateTest, CopiesAreInDifferentZonesAsFarAsThereAreAny) {
  ClusterState state = Three(256);
  StoreDeal({}, 0, &state);
  const auto without = WantedBy(state, {}, 0);
  for (auto& [name, node] : state.nodes)
    node.zone = "east";
  EXPECT_EQ(WantedBy(state, {}, 0), without);
  state.nodes["c"].zone = "west";
  const auto with = WantedBy(*ParseState(Format(state)), {}, 0);
  for (size_t partition = 0; partition < with.size(); ++partition) {
    EXPECT_THAT(with[partition], testing::AllOf(SizeIs(2), testing::Contains(2)));
    EXPECT_EQ(with[partition].front(), without[partition].front());
  }
  EXPECT_THAT(WantedBy(state, {3}, 0), Each(SizeIs(3)));
}

TEST(ClusterStateTest, WithinAZoneCopiesAreOnDifferentMachines) {
  ClusterState state = Three(256);
  state.nodes["a"].machine = state.nodes["b"].machine = "one";
  state.nodes["c"].machine = "two";
  EXPECT_THAT(WantedBy(*ParseState(Format(state)), {}, 0), Each(testing::Contains(2)));
  for (auto& [name, node] : state.nodes)
    node.zone = "east";
  EXPECT_THAT(WantedBy(state, {}, 0), Each(testing::Contains(2)));
  state.nodes["b"].zone = "west";
  state.nodes["b"].machine = "three";
  EXPECT_THAT(WantedBy(state, {}, 0), Each(testing::Contains(1)));
}

TEST(ClusterStateTest, MachinesCountOnlyIfAllNodesNameOne) {
  ClusterState state = Three(256);
  const auto by_zone = WantedBy(state, {}, 0);
  state.nodes["a"].machine = state.nodes["b"].machine = "one";
  EXPECT_EQ(WantedBy(state, {}, 0), by_zone);
  state.nodes["c"].machine = "two";
  std::string text = Format(state);
  EXPECT_NE(WantedBy(*ParseState(text), {}, 0), by_zone);
  // As 25255be has stored it: it registered the next life, and kept the other fields.
  text.replace(text.rfind("\"life\":1"), 8, "\"life\":2");
  EXPECT_EQ(WantedBy(*ParseState(text), {}, 0), by_zone);
}

TEST(ClusterStateTest, OnlyLivingCopiesTakeAPartitionOffOneMachine) {
  ClusterState state = Three();
  const replication::Row all{1, 0, {{0, 10}, {1, 11}, {2, 12}}};
  EXPECT_FALSE(state.IsOnOneMachine(all)) << "no node names its machine";
  state.nodes["a"].machine = state.nodes["b"].machine = "one";
  state.nodes["c"].machine = "two";
  EXPECT_FALSE(state.IsOnOneMachine(all));
  state.nodes["c"].status = NodeStatus::kAway;
  EXPECT_TRUE(state.IsOnOneMachine(all));
  state.nodes["b"].status = NodeStatus::kAway;
  EXPECT_FALSE(state.IsOnOneMachine(all)) << "it is at risk, which says more";
}

TEST(ClusterStateTest, FromBackupsOnlyOwnersHaveAnythingAndNobodyIsDialled) {
  ClusterState before = Three();
  before.rows[3] = {{7, 1, {{0, 10}, {1, 11}}}, 5};
  ClusterState state = *ParseState(Format(FromBackup(before, "x/y", 0)));
  EXPECT_NE(state.nodes["c"].address, before.nodes["c"].address);
  ASSERT_TRUE(Register("b", Entry(21), &state, /*restored=*/true).ok());
  ASSERT_TRUE(Register("a", Entry(20), &state, /*restored=*/true).ok());
  EXPECT_THAT(state.rows[3].row.in_sync, ElementsAre(Copy{1, 21}));
  EXPECT_GT(state.rows[3].row.epoch, 7u);
}

TEST(ClusterStateTest, ItsTextMeansTheSame) {
  ClusterState state = Three();
  Claim({}, 0, &state);
  state.version = 17;
  state.rows[3] = {{7, 1, {{0, 10}, {1, 11}}}, 5};
  state.rows[4] = {{9, shard::kNoNode, {}}, 0};
  const absl::StatusOr<ClusterState> read = ParseState(Format(state));
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(*read, state);
}

TEST(ClusterStateTest, WhatMakesNoSenseIsRefusedAsAWhole) {
  const std::string good = Format(Three(2));
  ASSERT_TRUE(ParseState(good).ok());
  const auto spoilt = [&](const std::string& from, const std::string& to) {
    std::string text = good;
    const size_t at = text.find(from);
    EXPECT_NE(at, std::string::npos) << from;
    return ParseState(text.replace(at, from.size(), to)).status();
  };
  EXPECT_TRUE(absl::IsUnimplemented(spoilt("\"format\":4", "\"format\":5")));
  EXPECT_TRUE(absl::IsUnimplemented(spoilt("\"cluster_version\":5", "\"cluster_version\":99")));
  EXPECT_TRUE(absl::IsDataLoss(spoilt("\"number\":1", "\"number\":0")));  // two have it
  EXPECT_TRUE(absl::IsDataLoss(spoilt("\"number\":1", "\"number\":512")));
  EXPECT_TRUE(absl::IsDataLoss(spoilt("h:1", "dns:///h:1")));
  EXPECT_TRUE(absl::IsDataLoss(spoilt("\"active\"", "\"asleep\"")));
  EXPECT_TRUE(absl::IsDataLoss(spoilt("0 0", "0 5/4:9")));  // there is no such node
  EXPECT_TRUE(absl::IsDataLoss(spoilt("0 0", "0 4/5:1")));  // owned before it could be
  EXPECT_TRUE(absl::IsDataLoss(spoilt("\"rows\":\"0 0\"", "\"rows\":7")));
  EXPECT_TRUE(absl::IsDataLoss(ParseState("").status()));
}

TEST(ClusterStateTest, EachGetsItsShareAndAnotherOneTheCopy) {
  ClusterState state = Three(256);
  Claim({}, 0, &state);
  size_t owned[3] = {};
  for (const RowEntry& entry : state.rows) {
    ASSERT_LT(entry.row.owner, 3);
    ++owned[entry.row.owner];
    EXPECT_THAT(entry.row.in_sync, SizeIs(1));
  }
  EXPECT_THAT(owned, Each(::testing::Gt(60u)));
  const auto wanted = WantedBy(state, {}, 0);
  for (size_t partition = 0; partition < wanted.size(); ++partition) {
    ASSERT_THAT(wanted[partition], SizeIs(2));
    EXPECT_EQ(wanted[partition][0], state.rows[partition].row.owner);
    EXPECT_NE(wanted[partition][1], wanted[partition][0]);
  }
}

TEST(ClusterStateTest, WhoIsAwayKeepsItsCopiesForAWhile) {
  ClusterState state = Three();
  const auto before = WantedBy(state, {}, 0);
  state.nodes["b"].status = NodeStatus::kAway;
  const auto away = WantedBy(state, {}, kAfter - 1);
  const auto given_up = WantedBy(state, {}, kAfter);
  for (size_t partition = 0; partition < before.size(); ++partition) {
    EXPECT_THAT(away[partition], ::testing::UnorderedElementsAreArray(before[partition]));
    EXPECT_NE(away[partition][0], 1);  // it cannot own any
    EXPECT_THAT(given_up[partition], ::testing::UnorderedElementsAre(0, 2));
  }
}

TEST(ClusterStateTest, ANodeAloneThatStopsHasNobodyToGiveTo) {
  ClusterState state;
  state.rows.resize(4);
  ASSERT_TRUE(Register("a", Entry(1, NodeStatus::kStopping), &state).ok());
  EXPECT_THAT(WantedBy(state, {}, 0), Each(IsEmpty()));
}

TEST(ClusterStateTest, AnEmptyDataDirectoryLosesItsPlaces) {
  ClusterState state = Three(3);
  state.rows[0] = {{4, 0, {{0, 10}, {1, 11}}}, 2};
  state.rows[1] = {{4, 1, {{0, 10}, {1, 11}}}, 2};
  state.rows[2] = {{4, 0, {{0, 10}}}, 2};
  EXPECT_EQ(*Register("a", Entry(99), &state), 1u);  // the last one was only there
  EXPECT_EQ(state.rows[0], (RowEntry{{5, 1, {{1, 11}}}, 5}));
  EXPECT_EQ(state.rows[1], (RowEntry{{5, 1, {{1, 11}}}, 2}));
  EXPECT_EQ(state.rows[2], (RowEntry{{5, shard::kNoNode, {}}, 0}));
  Claim({}, 0, &state);
  EXPECT_EQ(AdoptOrphans({{0, {{2, 0}}}, {1, {}}}, {}, 0, &state).empty, 0u);  // b has not said
  EXPECT_EQ(AdoptOrphans({{0, {{2, 0}}}, {1, {{2, 8}}}, {2, {{2, 3}}}}, {}, 0, &state).empty, 0u);
  EXPECT_EQ(state.rows[2], (RowEntry{{6, 1, {{1, 11}}}, 6}));
  EXPECT_EQ(*Register("a", Entry(99), &state), 0u);
  EXPECT_EQ(state.rows[0].row.epoch, 5u);
}

TEST(ClusterStateTest, AChangeIsMadeFromTheRowThatItWasMadeFrom) {
  ClusterState state = Three(1);
  const Row row{4, 0, {{0, 10}, {1, 11}}};
  state.rows[0] = {row, 2};
  const replication::Change drop{row, row.Without({1, 11})};
  Change(0, 0, drop, &state);
  EXPECT_EQ(state.rows[0], (RowEntry{{5, 0, {{0, 10}}}, 2}));
  Change(0, 0, drop, &state);  // nobody had heard that it was made
  EXPECT_EQ(state.rows[0].row.epoch, 5u);
  // One that comes too late: there is a later epoch to hear of already.
  Change(0, 0, {row, row.TakenBy(1)}, &state);
  EXPECT_EQ(state.rows[0], (RowEntry{{5, 0, {{0, 10}}}, 2}));
  // A copy on a node that is no more, or has another disk.
  for (const replication::Copy& none : {replication::Copy{9, 19}, {1, 99}}) {
    const Row now = state.rows[0].row;
    Change(0, 0, {now, now.With(none)}, &state);
    EXPECT_EQ(state.rows[0].row, now.TakenBy(0));
  }
  // Another one owns it by now: that is what there is to hear.
  Change(0, 0, {{3, 1, {{1, 11}}}, {4, 1, {}}}, &state);
  EXPECT_EQ(state.rows[0].row.epoch, 7u);
}

TEST(ClusterStateTest, NothingIsTakenFromAnOwnerThatIsCounted) {
  ClusterState state = Three(1);
  state.rows[0] = {{4, 0, {{0, 10}, {1, 11}}}, 2};
  const auto take = [&] {
    Change(0, 1, {state.rows[0].row, state.rows[0].row.TakenBy(1)}, &state);
  };
  take();
  EXPECT_EQ(state.rows[0], (RowEntry{{5, 0, {{0, 10}, {1, 11}}}, 2}));
  state.nodes["a"].status = NodeStatus::kAway;
  take();
  EXPECT_EQ(state.rows[0], (RowEntry{{6, 1, {{0, 10}, {1, 11}}}, 6}));
}

TEST(ClusterStateTest, ANodeThatIsNoMemberChangesNoRowAndJoinsNone) {
  ClusterState state = Three(2);
  const Row own{4, 0, {{0, 10}, {1, 11}}};
  const Row other{4, 1, {{1, 11}}};
  state.rows = {{own, 2}, {other, 2}};
  state.nodes["a"].status = NodeStatus::kAway;
  Change(0, 0, {own, own.Without({1, 11})}, &state);
  EXPECT_EQ(state.rows[0].row, own);
  Change(1, 1, {other, other.With({0, 10})}, &state);
  EXPECT_EQ(state.rows[1].row, other.TakenBy(1));
}

TEST(ClusterStateTest, AnOlderStateIsReadAtTheOldestClusterVersion) {
  for (const std::string head : {R"("format":2)", R"("format":3,"cluster_version":3)"}) {
    const auto state = ParseState("{" + head + R"(,"id":"x","version":7,"nodes":{},"rows":"0"})");
    ASSERT_TRUE(state.ok()) << state.status();
    EXPECT_EQ(state->cluster_version, kOldestClusterVersion);
    EXPECT_TRUE(Format(*state).starts_with(R"({"cluster_version":5,"format":4,)"));
  }
}

TEST(ClusterStateTest, TheEvidenceIsStored) {
  ClusterState state = Three(1);
  state.nodes["a"].SetAway(5, "its disk is full");
  EXPECT_EQ(*ParseState(Format(state)), state);
}

TEST(ClusterStateTest, BelowMinCopiesANodeIsReplacedAtOnce) {
  ClusterState state = Three();
  state.nodes["b"].status = NodeStatus::kAway;
  EXPECT_THAT(WantedBy(state, {.min_copies = 2}, 0), Each(::testing::IsSupersetOf({0, 2})));
}

TEST(ClusterStateTest, OnlyAnOfflinePartitionGoesToANodeThatIsNotInSync) {
  ClusterState state = Three(1);
  state.rows[0] = {{4, 0, {{0, 10}}}, 2};
  EXPECT_TRUE(absl::IsFailedPrecondition(Promote(0, 1, &state)));
  state.nodes["a"].status = NodeStatus::kAway;
  EXPECT_TRUE(Promote(0, 1, &state).ok());
  EXPECT_EQ(state.rows[0], (RowEntry{{5, 1, {{1, 11}}}, 5}));
}

TEST(ClusterStateTest, WhoLeavesForGoodGivesItsPlacesToThoseWhoHaveCopies) {
  ClusterState state = Three(3);
  state.rows[0] = {{4, 0, {{0, 10}, {1, 11}}}, 2};
  state.rows[1] = {{4, 0, {{0, 10}}}, 2};
  state.rows[2] = {{4, 2, {{2, 12}}}, 2};
  EXPECT_EQ(CopiesOf("a", state), 2u);
  EXPECT_EQ(*Remove("a", &state), 1u);
  EXPECT_EQ(state.rows[0], (RowEntry{{5, 1, {{1, 11}}}, 5}));
  EXPECT_EQ(state.rows[1].row.owner, shard::kNoNode);
  EXPECT_EQ(state.rows[2].row.epoch, 4u);
  EXPECT_EQ(AdoptOrphans({{1, {{1, 0}}}, {2, {{1, 0}}}}, {}, 0, &state).empty, 1u);
  EXPECT_EQ(state.rows[1].row.epoch, 6u);  // never lower than before
  EXPECT_THAT(state.rows[1].row.owner, AnyOf(1, 2));
  EXPECT_TRUE(absl::IsNotFound(Remove("a", &state).status()));
  // Its number is free.
  ASSERT_TRUE(Register("d", Entry(13), &state).ok());
  EXPECT_EQ(state.nodes["d"].number, 0);
}

// Partition 0 is on a alone, 1 on a and b, 2 on b and c.
ClusterState WithAnOnlyCopy() {
  ClusterState state = Three(3);
  state.rows = {{Row{1, 0, {{0, 10}}}, 1},
                {Row{1, 0, {{0, 10}, {1, 11}}}, 1},
                {Row{1, 1, {{1, 11}, {2, 12}}}, 1}};
  return state;
}

TEST(StoreVerdictTest, AStoreThatHasMissedAStartWasReverted) {
  ClusterState state = WithAnOnlyCopy();
  EXPECT_EQ(JudgeStore("a", 10, 2, false, state), StoreVerdict::kTrust);
  EXPECT_EQ(JudgeStore("a", 99, 1, false, state), StoreVerdict::kTrust) << "another store";
  EXPECT_EQ(JudgeStore("a", 10, 1, false, state), StoreVerdict::kReverted);
  EXPECT_EQ(TakeOutOfSync(0, StoreVerdict::kReverted, &state), 1u);
  EXPECT_EQ(state.rows[0].row.owner, shard::kNoNode);
  EXPECT_EQ(state.rows[1].row, (Row{2, 1, {{1, 11}}}));
  EXPECT_EQ(state.rows[2].row.epoch, 1u);
}

TEST(StoreVerdictTest, ADamagedStoreKeepsOnlyWhatNoOtherHas) {
  ClusterState state = WithAnOnlyCopy();
  EXPECT_EQ(JudgeStore("b", 11, 2, true, state), StoreVerdict::kSetAside);
  state.nodes["c"].status = NodeStatus::kAway;
  EXPECT_EQ(JudgeStore("b", 11, 2, true, state), StoreVerdict::kSalvage) << "c may return empty";
  EXPECT_EQ(JudgeStore("a", 10, 2, true, state), StoreVerdict::kSalvage);
  EXPECT_EQ(TakeOutOfSync(0, StoreVerdict::kSalvage, &state), 0u);
  EXPECT_EQ(state.rows[0].row, (Row{1, 0, {{0, 10}}}));
  EXPECT_EQ(state.rows[1].row, (Row{2, 1, {{1, 11}}}));
}

}  // namespace
}  // namespace skein::cluster

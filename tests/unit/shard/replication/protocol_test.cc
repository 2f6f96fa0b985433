// The protocol of replication: all that may happen within small bounds, random runs beyond them,
// and the test of that test: each planted bug is found.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "broker/shard/replication/commit_queue.h"
#include "tests/support/rounds.h"
#include "tests/unit/shard/replication/search.h"

namespace skein::replication {
namespace {

TEST(ProtocolTest, HoldsInAllStates) {
  for (const Bounds& bounds :
       {Bounds{.records = 1, .epochs = 2},
        Bounds{.records = 1, .epochs = 1, .crashes = 2, .requests = 0},
        Bounds{.records = 1, .epochs = 3, .crashes = 0, .disks = 0},
        Bounds{.records = 1, .epochs = 2, .crashes = 0, .disks = 0, .wipes = 1}}) {
    const Found found = Search(bounds, Bug::kNone, {}, test::kSanitized ? 1'000 : 100'000);
    EXPECT_TRUE(found.broken.empty()) << found.text();
    EXPECT_TRUE(found.all || test::kSanitized) << found.text();
  }
}

TEST(ProtocolTest, HoldsInRandomRunsAndHeals) {
  const Bounds bounds{.records = 6, .epochs = 8, .crashes = 5, .requests = 3, .wipes = 3};
  for (uint64_t seed = 1; seed <= test::Rounds(500); ++seed) {
    const Found found = Walk(bounds, seed, 120);
    ASSERT_TRUE(found.broken.empty()) << "seed " << seed << ": " << found.text();
  }
}

// Three commits of ten records over two partitions, in every order of syncs and answers.
TEST(ProtocolTest, ACommitIsDurableWhenAllOfItsPartitionsAndAllCommitsBeforeItAre) {
  using FrameId = CommitQueue::FrameId;
  const std::vector<std::vector<FrameId>> commits = {{{0, 1}, {1, 1}}, {{1, 2}}, {{0, 2}, {1, 3}}};
  constexpr size_t kDisk = 2;
  std::vector<size_t> steps = {0, 0, 1, 1, 1, kDisk, kDisk, kDisk};
  do {
    CommitQueue queue;
    for (size_t i = 0; i < commits.size(); ++i)
      queue.Add(session::Lsn{10 * i}, session::Lsn{10 * i + 10}, commits[i]);
    std::array<uint64_t, 3> done = {};
    const auto is_complete = [&](const FrameId& frame) {
      return frame.sequence <= done[frame.partition];
    };
    size_t synced_frames = 0;
    for (const size_t step : steps) {
      ++done[step];
      queue.OnSynced(session::Lsn{10 * done[kDisk]}, [&](const FrameId&) { ++synced_frames; });
      size_t whole = 0;
      while (whole < done[kDisk] &&
             std::all_of(commits[whole].begin(), commits[whole].end(), is_complete))
        ++whole;
      ASSERT_EQ(queue.Release(is_complete), session::Lsn{10 * whole});
    }
    ASSERT_EQ(synced_frames, 5u);
  } while (std::next_permutation(steps.begin(), steps.end()));
}

struct Planted {
  Bug bug;
  Bounds bounds;
  std::vector<std::string> begin = {};  // what leads there is long
};

class BugTest : public testing::TestWithParam<Planted> {};

TEST_P(BugTest, IsFound) {
  constexpr uint64_t kStates = test::kSanitized ? 200 : 2'000'000;
  const Planted& planted = GetParam();
  const Found found = Search(planted.bounds, planted.bug, planted.begin, kStates);
  EXPECT_TRUE(!found.broken.empty() || test::kSanitized) << found.text();
  const Found without = Search(planted.bounds, Bug::kNone, planted.begin, found.states);
  EXPECT_TRUE(without.broken.empty()) << without.text();
}

const Bounds kQuiet{.epochs = 1, .crashes = 0, .disks = 0, .requests = 0};
const Bounds kCrashes{.epochs = 1, .crashes = 2, .disks = 0, .requests = 0};
const Bounds kWipes{.records = 1, .epochs = 2, .crashes = 0, .disks = 0, .wipes = 1};
const Bounds kChanges{.epochs = 3, .crashes = 1, .disks = 0, .requests = 2};

INSTANTIATE_TEST_SUITE_P(
    All, BugTest,
    testing::Values(
        Planted{Bug::kAnswersBeforeSync, kQuiet}, Planted{Bug::kAcknowledgesAlone, kQuiet},
        Planted{Bug::kForgetsEpoch,
                kCrashes,
                {"A writes a frame", "A ends", "A starts", "A writes a frame"}},
        // C, which is not in sync, applies a frame in epoch 3, and then hears one of epoch 2.
        Planted{Bug::kKeepsAfterApplying,
                kChanges,
                {"A writes a frame", "A syncs, and answers", "B asks for the partition",
                 "C gets frame 1 of reign 0", "C syncs, and answers", "a change is made",
                 "A reads the row", "A asks for the partition", "B reads the row",
                 "B writes a frame", "a change is made", "A reads the row"}},
        Planted{Bug::kActsBeforeKeeping,
                {.epochs = 2, .crashes = 1, .disks = 0},
                {"A writes a frame", "A syncs, and answers", "B asks for the partition",
                 "a change is made", "B reads the row", "B writes a frame"}},
        Planted{Bug::kForgetsLife, kCrashes},
        Planted{Bug::kForgetsDoubt,
                kChanges,
                {"A asks to take out B", "a change is made", "A reads the row"}},
        Planted{Bug::kTrustsItsLog, kCrashes}, Planted{Bug::kDropsFirst, kChanges},
        Planted{Bug::kKeepsLostPlace, {.epochs = 1, .crashes = 1, .disks = 1, .requests = 0}},
        Planted{Bug::kTakesWithoutCompare, kChanges}, Planted{Bug::kOverwritesInSync, kWipes},
        Planted{Bug::kKeepsOldAnswers, kWipes}, Planted{Bug::kDiscardsTooEarly, kWipes}),
    [](const testing::TestParamInfo<Planted>& each) {
      return std::to_string(static_cast<int>(each.param.bug));
    });

}  // namespace
}  // namespace skein::replication

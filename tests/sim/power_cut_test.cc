#include "tests/sim/power_cut.h"

#include <gtest/gtest.h>

#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

TEST(PowerCutTest, ANodeThatIsReadyHasEveryAcknowledgedRetainedMessage) {
  int nodes_behind = 0;
  for (uint64_t seed = 1; seed <= (test::kSanitized ? 4 : 24); ++seed) {
    PowerCut cut({.seed = seed});
    EXPECT_EQ(cut.Run(), std::vector<std::string>{}) << "skein_sim --power-cut --seed " << seed;
    nodes_behind += cut.nodes_behind();
  }
  EXPECT_GT(nodes_behind, 0);
}

TEST(PowerCutTest, ASyncThatIsReportedEarlyIsFound) {
  for (uint64_t seed = 1; seed <= 24; ++seed) {
    const std::vector<std::string> broken = PowerCut({.seed = seed, .peers_lie = true}).Run();
    if (!broken.empty() && broken.front().find("is ready without") != std::string::npos) return;
  }
  ADD_FAILURE() << "nobody noticed";
}

}  // namespace
}  // namespace skein::sim

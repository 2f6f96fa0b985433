// The walk over all sessions after a change of rules or users.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

TEST(RecheckTest, ConstantChangesDoNotKeepTheLastSessionFromBeingLookedAt) {
  Transcript t;
  for (size_t i = 0; i < 2 * Access::kRecheckSlice; ++i)
    t.Play("c" + std::to_string(i) + "> connect user=bob\nc" + std::to_string(i) + "< connack");
  t.Play("last> connect user=ann\nlast< connack");
  t.node().authenticator().removed_user = "ann";
  t.node().work_runs = false;
  for (int turn = 0; turn < 3; ++turn) {
    t.node().SetRules(nullptr);
    t.node().Step();
  }
  EXPECT_EQ(t.node().link(static_cast<int>(2 * Access::kRecheckSlice)).output.substr(0, 1), "\xE0");
}

}  // namespace
}  // namespace skein::shard::clients

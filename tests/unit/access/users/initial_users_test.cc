// The import at a cluster's first start can be interrupted, and never repeats.
#include "broker/access/users/import/initial_users.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::users {
namespace {

TEST(InitialUsersTest, AnyNodeGoesOnAndNoDeletedUserReturns) {
  Import import("f", {});
  for (int i = 10'000; i < 14'500; ++i)
    import.AddUser(0, {std::to_string(i)});
  import.Finish();
  const auto accept = [](auto&&...) { return absl::OkStatus(); };
  const catalog::Validators validators = {{EntryKind::kUser, accept}, {EntryKind::kRole, accept}};
  catalog::Table table;
  const auto commit = [&](const catalog::Batch& batch) {
    const catalog::Plan plan = catalog::PlanBatch(batch, table, validators, 1);
    if (!plan.refusal.has_value()) table = plan.after;
    return !plan.refusal.has_value();
  };

  const catalog::Batch first = NextInitialBatch(import, table);
  ASSERT_TRUE(commit(first));
  ASSERT_TRUE(commit({{{EntryKind::kUser, "10000"}}}));
  EXPECT_FALSE(commit(first)) << "the same batch of a slower node";
  for (int left = 2; left > 0; --left) {
    ASSERT_TRUE(NeedsInitialUsers(table));
    ASSERT_TRUE(commit(NextInitialBatch(import, table)));
  }
  EXPECT_FALSE(NeedsInitialUsers(table));
  EXPECT_EQ(table.count(EntryKind::kUser), 4'499u);
  EXPECT_EQ(table.count(EntryKind::kRole), 0u);
}

}  // namespace
}  // namespace skein::users

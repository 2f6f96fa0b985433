#include "broker/server/definitions/filter_history.h"

#include <gtest/gtest.h>

namespace skein::definitions {
namespace {

class FilterHistoryTest : public testing::Test {
 protected:
  // The node applies its files, and commits what the table lacks. Returns the former filters.
  std::vector<FormerFilters> Follow(FilterHistory* node, const std::string& from, TimeMs now,
                                    uint32_t max_age_seconds = 0) {
    std::vector<DeclaredStream> streams = {{"past", {from}, max_age_seconds}};
    const catalog::Batch batch = node->Follow(table_, now, &streams);
    const auto any = [](const auto&...) { return absl::OkStatus(); };
    if (!batch.changes.empty())
      table_ = catalog::PlanBatch(batch, table_, {{EntryKind::kStreamFilters, any}}, 1).after;
    return streams.front().former;
  }

  catalog::Table table_;
  FilterHistory first_;
  FilterHistory second_;
};

TEST_F(FilterHistoryTest, AnotherNodeGetsTheEditWithItsTime) {
  EXPECT_TRUE(Follow(&first_, "a", 1).empty());
  const std::vector<FormerFilters> edit = {{{"a"}, 2}};
  EXPECT_EQ(Follow(&first_, "b", 2), edit);
  EXPECT_EQ(Follow(&second_, "b", 3), edit);
}

TEST_F(FilterHistoryTest, ANodeWithOldFilesDoesNotUndoTheEdit) {
  Follow(&first_, "a", 1);
  Follow(&second_, "a", 1);
  Follow(&first_, "b", 2);
  const catalog::Revision revision = table_.revision();
  Follow(&second_, "a", 3);
  Follow(&first_, "b", 4);
  EXPECT_EQ(table_.revision(), revision);
}

TEST_F(FilterHistoryTest, OldEditsAreForgotten) {
  for (TimeMs now = 0; now < 100; ++now)
    Follow(&first_, std::to_string(now), now);
  EXPECT_EQ(Follow(&first_, "a", 100).size(), FilterHistory::kMostEdits);
  EXPECT_EQ(Follow(&first_, "b", 10'000, /*max_age_seconds=*/1).size(), 1U);
}

}  // namespace
}  // namespace skein::definitions

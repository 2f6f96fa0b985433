#include "storage/rocksdb/scrub_schedule.h"

#include <gtest/gtest.h>

namespace skein::storage {
namespace {

constexpr TimeMs kSettle = ScrubSchedule::kSettleMs;
constexpr TimeMs kRepeat = ScrubSchedule::kRepeatMs;

TEST(ScrubScheduleTest, AnErasureGetsTwoPasses) {
  ScrubSchedule schedule;
  EXPECT_EQ(schedule.due(), kNever);
  schedule.OnErasure(0);
  EXPECT_EQ(schedule.due(), kSettle);
  schedule.OnPass(kSettle, kSettle + 1);
  EXPECT_EQ(schedule.due(), kRepeat);
  schedule.OnPass(kRepeat, kRepeat + 1);
  EXPECT_EQ(schedule.due(), kNever);
}

TEST(ScrubScheduleTest, ALaterErasureDelaysNoPassAndGetsItsOwn) {
  ScrubSchedule schedule;
  schedule.OnErasure(0);
  schedule.OnErasure(kSettle - 1);
  EXPECT_EQ(schedule.due(), kSettle);
  schedule.OnPass(kSettle, kSettle + 1);
  EXPECT_EQ(schedule.due(), (2 * kSettle) - 1);
}

TEST(ScrubScheduleTest, TheDiskRestsAfterALongPassButAtMostForAnHour) {
  for (const auto& [took, rest] :
       {std::pair<TimeMs, TimeMs>{60'000, 240'000}, {kRepeat, kRepeat}}) {
    ScrubSchedule schedule;
    schedule.OnErasure(0);
    schedule.OnErasure(kSettle + 1);
    schedule.OnPass(kSettle, kSettle + took);
    EXPECT_EQ(schedule.due(), kSettle + took + rest);
  }
}

}  // namespace
}  // namespace skein::storage

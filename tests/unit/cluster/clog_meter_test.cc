// Which links count as clogged: slow and stuck ones, but no busy ones.
#include "cluster/link/clog_meter.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace skein::cluster {
namespace {

class ClogMeterTest : public testing::Test {
 protected:
  // The link carries so many bytes a second while `waiting` are queued. Returns the worst verdict.
  Clog Pass(TimeMs ms, uint64_t rate, uint64_t waiting) {
    Clog worst = Clog::kNone;
    for (const TimeMs end = now_ + ms; now_ < end;) {
      now_ += step_ms_;
      carried_ += rate * static_cast<uint64_t>(step_ms_) / 1'000;
      meter_.Add(epoch_, 0, {carried_, waiting}, now_);
      worst = std::max(worst, meter_.Judge(now_));
    }
    return worst;
  }
  void Relink() {
    ++epoch_;
    carried_ = 0;
  }

  ClogMeter meter_{3'000};
  TimeMs now_ = 1'000'000;
  TimeMs step_ms_ = 250;
  uint32_t epoch_ = 1;
  uint64_t carried_ = 0;
};

TEST_F(ClogMeterTest, ALinkThatIsBusyOrKeepsUpIsNotClogged) {
  EXPECT_EQ(Pass(600'000, 400'000, 64'000'000), Clog::kNone);
  Relink();
  EXPECT_EQ(Pass(600'000, 10'000, 5'000), Clog::kNone);
}

TEST_F(ClogMeterTest, OneMegabitUnderLoadIsProvedInFiveSeconds) {
  for (const TimeMs step_ms : {250, 1'000}) {
    step_ms_ = step_ms;
    EXPECT_LE(Pass(3'000, 125'000, 1'000'000), Clog::kSuspect);
    EXPECT_EQ(Pass(2'000, 125'000, 1'000'000), Clog::kLasting);
    Pass(10'000, 125'000, 0);
    EXPECT_EQ(meter_.Judge(now_), Clog::kNone);
  }
}

TEST_F(ClogMeterTest, ADeadConnectionIsNoProofIfTheNextLinkWorks) {
  EXPECT_EQ(Pass(6'000, 0, 2'000), Clog::kLong);
  Relink();
  EXPECT_EQ(Pass(10'000, 100'000, 2'000), Clog::kLong);
  EXPECT_EQ(meter_.Judge(now_), Clog::kNone);
}

TEST_F(ClogMeterTest, LateTimeAddsUpAcrossLinks) {
  EXPECT_EQ(Pass(5'000, 0, 2'000), Clog::kLong);
  Relink();
  EXPECT_EQ(Pass(1'250, 0, 2'000), Clog::kLasting);
}

TEST_F(ClogMeterTest, AStallOfThisProcessIsNoEvidence) {
  Pass(250, 0, 2'000);
  now_ += 10'000;
  EXPECT_EQ(Pass(500, 0, 2'000), Clog::kNone);
}

}  // namespace
}  // namespace skein::cluster

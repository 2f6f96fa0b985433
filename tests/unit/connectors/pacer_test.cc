#include "broker/connectors/pacer.h"

#include <algorithm>
#include <deque>

#include <gtest/gtest.h>

namespace skein::connectors {
namespace {

// Sends all that the pacer allows, every `step` ms. Returns the most in any one second.
size_t BusiestSecond(Pacer* pacer, TimeMs from, TimeMs until, TimeMs step) {
  std::deque<TimeMs> last_second;
  size_t most = 0;
  for (TimeMs now = from; now < until; now += step) {
    for (; pacer->MaySend(now); pacer->OnSent())
      last_second.push_back(now);
    std::erase_if(last_second, [now](TimeMs sent) { return sent <= now - 1'000; });
    most = std::max(most, last_second.size());
  }
  return most;
}

void TakeAndOverload(Pacer* pacer, int messages, TimeMs now) {
  for (int i = 0; i < messages; ++i)
    pacer->OnAccepted(now);
  pacer->OnOverload(now);
}

TEST(PacerTest, NoSecondHasMoreThanTheMaxRate) {
  for (const uint32_t rate : {1U, 7U, 100U, 5'000U}) {
    for (const TimeMs step : {1, 100}) {
      Pacer pacer(rate);
      const size_t most = BusiestSecond(&pacer, 10'000, 15'000, step);
      EXPECT_LE(most, rate) << step;
      EXPECT_GE(most, rate / 2) << step;
    }
  }
}

TEST(PacerTest, AnOverloadLowersTheRateToWhatWasTakenForAWhile) {
  Pacer pacer(Pacer::kUnlimited);
  TakeAndOverload(&pacer, 100, 10'000);
  EXPECT_LE(BusiestSecond(&pacer, 10'000, 10'000 + Pacer::kFirstHoldMs, 100), 100U);
  for (TimeMs now = 15'000; now < 60'000; now += 100)
    pacer.MaySend(now);
  EXPECT_EQ(pacer.rate(), Pacer::kUnlimited);
}

TEST(PacerTest, AnOverloadThatRecursHoldsTheRateLonger) {
  Pacer pacer(Pacer::kUnlimited);
  TakeAndOverload(&pacer, 100, 10'000);
  TakeAndOverload(&pacer, 100, 16'000);
  EXPECT_LE(BusiestSecond(&pacer, 16'000, 16'000 + 3 * Pacer::kFirstHoldMs, 100), 100U);
}

TEST(PacerTest, ABrokerThatSlowsToAHaltKeepsTheRateThatItHad) {
  Pacer pacer(Pacer::kUnlimited);
  for (int i = 0; i < 5'000; ++i)
    pacer.OnAccepted(10'000);
  TakeAndOverload(&pacer, 3, 20'000);
  EXPECT_EQ(pacer.rate(), 5'000U);
}

TEST(PacerTest, ABrokerThatTakesNothingHasNoRateLimit) {
  Pacer pacer(Pacer::kUnlimited);
  pacer.OnOverload(10'000);
  EXPECT_EQ(pacer.rate(), Pacer::kUnlimited);
}

}  // namespace
}  // namespace skein::connectors

// The one place that reads the machine's clocks.
//
// Purpose: Now() for everything pure: wall time when the clock was made plus monotonic time since.
// It never goes back and does not jump when the wall clock is set, so timers, rates and expiry
// intervals go by it. Wall() is what the machine says now, for what others have dated: tokens,
// bans. Thread: any; immutable. Life cycle: made once in cmd/ and shared by all shards, so that
// their `now` agree. What the disk keeps is dated by Now(), and read again after a restart by a new
// clock: see docs/troubleshooting.md about a clock that is set late.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "broker/base/types.h"

namespace skein::net {

class Clock {
 public:
  Clock() : Clock([] { return Wall(); }) {}
  // If the thread is interrupted between reading the two clocks, their offset comes out too small,
  // and Now() would lag for good. So the largest of several readings counts.
  explicit Clock(absl::FunctionRef<TimeMs()> wall) {
    constexpr int kReadings = 3;
    for (int i = 0; i < kReadings; ++i) {
      const int64_t wall_micros = wall() * 1'000;
      offset_micros_ = std::max(offset_micros_, wall_micros - SteadyMicros());
    }
  }

  // Milliseconds since 1970. May jump.
  static TimeMs Wall() {
    const auto since = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::milliseconds>(since).count();
  }

  TimeMs Now() const { return NowMicros() / 1'000; }
  // The same in microseconds.
  int64_t NowMicros() const { return SteadyMicros() + offset_micros_; }

 private:
  static int64_t SteadyMicros() {
    const auto since = std::chrono::steady_clock::now().time_since_epoch();
    return std::chrono::duration_cast<std::chrono::microseconds>(since).count();
  }

  int64_t offset_micros_ = INT64_MIN;
};

}  // namespace skein::net

// When to try again: after 0.1 s, then twice as long each time up to 10 s. Thread: pure.
#pragma once

#include <algorithm>

#include "broker/base/types.h"

namespace skein::connectors {

class Backoff {
 public:
  static constexpr TimeMs kFirstMs = 100;
  static constexpr TimeMs kLongestMs = 10'000;

  // The clock is the jitter: brokers that lose the same target do not all come back at once.
  void Fail(TimeMs now) {
    pause_ = std::clamp(pause_ * 2, kFirstMs, kLongestMs);
    until_ = now + pause_ - now * 7'919 % (pause_ / 2);
  }
  void Reset() { *this = {}; }
  bool Over(TimeMs now) const { return now >= until_; }

 private:
  TimeMs pause_ = 0;
  TimeMs until_ = 0;
};

}  // namespace skein::connectors

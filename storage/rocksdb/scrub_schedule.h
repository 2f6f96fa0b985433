// Says when a node rewrites its files after an erasure.
//
// Purpose: a pass begins kSettleMs after an erasure, when the copies have applied it. Another one
// begins after kRepeatMs, for what a copy that was catching up, or a snapshot under way, has kept
// from the first. Erasures share passes. Thread: a value. Limits: after a pass the disk rests four
// times as long, but at most kRepeatMs.
#pragma once

#include <algorithm>

#include "broker/base/types.h"

namespace skein::storage {

class ScrubSchedule {
 public:
  static constexpr TimeMs kSettleMs = 10'000;
  static constexpr TimeMs kRepeatMs = 3'600'000;

  // kNever: no pass is owed.
  TimeMs due() const { return std::max(due_, rested_); }

  void OnErasure(TimeMs now) {
    erased_ = now;
    due_ = std::min(due_, now + kSettleMs);
  }

  void OnPass(TimeMs began, TimeMs now) {
    rested_ = now + std::min(4 * (now - began), kRepeatMs);
    due_ = kNever;
    for (const TimeMs wanted : {erased_ + kRepeatMs, erased_ + kSettleMs}) {
      if (began < wanted) due_ = wanted;
    }
  }

 private:
  TimeMs erased_ = 0;  // the last time
  TimeMs due_ = kNever;
  TimeMs rested_ = 0;
};

}  // namespace skein::storage

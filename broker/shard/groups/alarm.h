// When some parts of a shard have to run next.
//
// Purpose: parts that are idle most of the time share one alarm, so that a turn pays one comparison
// for all of them. Each part re-arms it when it runs. Thread: confined to the shard.
#pragma once

#include <algorithm>

#include "broker/base/types.h"

namespace skein::shard::groups {

inline constexpr TimeMs kPollMs = 50;

// Returns when to poll again. With thousands of items, polling stays a small share of the time.
inline TimeMs NextPoll(TimeMs now, size_t polled) {
  constexpr size_t kPolledAMs = 20;
  return now + kPollMs + static_cast<TimeMs>(polled / kPolledAMs);
}

class Alarm {
 public:
  void SetAt(TimeMs at) { at_ = std::min(at_, at); }
  void SetNow() { at_ = 0; }
  void Clear() { at_ = kNever; }
  TimeMs at() const { return at_; }

 private:
  TimeMs at_ = kNever;
};

}  // namespace skein::shard::groups

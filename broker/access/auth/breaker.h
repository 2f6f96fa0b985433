// Stops asking a back end that does not answer.
//
// Purpose: while the circuit is open nobody is asked about. What clients send can make a question
// fail, so their failures only raise the suspicion: when there are `failures` of them within
// `pause_ms`, and half of all questions failed, the owner asks one of its own, and only that opens
// the circuit. After each pause it asks again, and one client is let through. Thread: any. Limits:
// one question of its own at a time.
#pragma once

#include <cstdint>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/base/types.h"

namespace skein::auth {

class Breaker {
 public:
  // What to do with a client. kProbe: ask about it, and ask a question of your own, too.
  enum class Verdict : uint8_t { kAsk, kProbe, kRefuse };

  Breaker(uint32_t failures, TimeMs pause_ms) : failures_allowed_(failures), pause_ms_(pause_ms) {}

  // now: of a steady clock. Whoever asks reports with Answered().
  Verdict Judge(TimeMs now) {
    MutexLock lock(mutex_);
    if (!open_) return Verdict::kAsk;
    if (probing_ || now < open_until_) return Verdict::kRefuse;
    probing_ = true;
    return Verdict::kProbe;
  }

  // The outcome of a client's question. True: ask a question of your own.
  bool Answered(bool failed, TimeMs now) {
    MutexLock lock(mutex_);
    if (now - counted_since_ >= pause_ms_) {
      counted_since_ = now;
      answers_ = failures_ = 0;
    }
    ++answers_;
    if (failed) ++failures_;
    if (!failed) open_ = false;
    const bool suspicious = failed && failures_ >= failures_allowed_ && failures_ * 2 >= answers_;
    return suspicious && !open_ && !std::exchange(probing_, true);
  }

  // The outcome of the owner's question. True: the circuit has just opened.
  bool Probed(bool failed, TimeMs now) {
    MutexLock lock(mutex_);
    probing_ = false;
    answers_ = failures_ = 0;
    open_until_ = now + pause_ms_;
    return std::exchange(open_, failed) != failed && failed;
  }

 private:
  const uint32_t failures_allowed_;
  const TimeMs pause_ms_;
  Mutex mutex_;
  TimeMs counted_since_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t answers_ ABSL_GUARDED_BY(mutex_) = 0;  // since then
  uint64_t failures_ ABSL_GUARDED_BY(mutex_) = 0;
  TimeMs open_until_ ABSL_GUARDED_BY(mutex_) = 0;
  bool open_ ABSL_GUARDED_BY(mutex_) = false;
  bool probing_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace skein::auth

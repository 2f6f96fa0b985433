// Decides how long requests wait for a web server or a database, and how many it gets at once.
//
// Purpose: the queue drains at the server's speed, and each request that is sent has the whole
// timeout. A request is given up only if the server has stopped answering, or if clients leave
// before their answers come. Owner and thread: that of the queue, which locks; no I/O and no clock.
// Source of the rules: docs/adr/0049.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "broker/base/types.h"

namespace skein::auth {

class ServerPace {
 public:
  static constexpr size_t kMaxInFlight = 32;
  static constexpr size_t kMinInFlight = 4;
  // When so many more answers are wasted than used, the queue is cut back to the timeout.
  static constexpr uint32_t kMaxWasted = 16;

  enum class Verdict : uint8_t {
    kSend,
    kStalled,  // the server has answered nothing for the timeout
    kShed,     // the queue is longer than its clients wait
  };
  struct Outcome {
    TimeMs queued_at = 0;
    TimeMs sent_at = 0;
    bool answered = false;
    bool wanted = true;  // its client is still connected
  };

  explicit ServerPace(TimeMs timeout_ms) : timeout_ms_(timeout_ms) {}

  // For the request whose turn it is.
  Verdict Judge(TimeMs queued_at, TimeMs now) const {
    if (now - queued_at < timeout_ms_) return Verdict::kSend;
    if (answered_at_.empty() || now - answered_at_.back() >= timeout_ms_) return Verdict::kStalled;
    return queued_at < shed_before_ ? Verdict::kShed : Verdict::kSend;
  }

  void OnOutcome(const Outcome& outcome, TimeMs now) {
    const bool slow = now - outcome.sent_at > timeout_ms_ / 2;
    if (slow && (!outcome.answered || now < slow_until_)) slow_until_ = now + (2 * timeout_ms_);
    if (!outcome.answered) return;
    answered_at_.push_back(now);
    if (answered_at_.size() > kMaxInFlight) answered_at_.pop_front();
    if (outcome.wanted) {
      wasted_ -= std::min(wasted_, 1U);
    } else if (now - outcome.queued_at > timeout_ms_ && ++wasted_ == kMaxWasted) {
      wasted_ = 0;
      shed_before_ = now - timeout_ms_;
    }
  }

  // Returns how many requests may be under way. After a timeout, the server gets about as many as
  // it answers in half of that time, so they do not expire in its own queue, however many nodes ask
  // it.
  size_t Window(TimeMs now) const {
    if (now >= slow_until_) return kMaxInFlight;
    const auto recent = std::ranges::lower_bound(answered_at_, now - (timeout_ms_ / 2));
    return std::min(kMaxInFlight, kMinInFlight + static_cast<size_t>(answered_at_.end() - recent));
  }

 private:
  const TimeMs timeout_ms_;
  std::deque<TimeMs> answered_at_;  // the last kMaxInFlight answers
  TimeMs slow_until_ = 0;
  TimeMs shed_before_ = 0;
  uint32_t wasted_ = 0;
};

}  // namespace skein::auth

#include "broker/connectors/pacer.h"

#include <algorithm>
#include <utility>

namespace skein::connectors {
namespace {

constexpr TimeMs kPacerSecondMs = 1'000;

}  // namespace

// A tenth of the rate may go at once, so nine tenths are earned in a second.
bool Pacer::MaySend(TimeMs now) {
  if (rate_ < max_rate_ && now >= raise_at_) {
    rate_ = rate_ > max_rate_ / 2 ? max_rate_ : 2 * rate_;
    raise_at_ = now + kPacerSecondMs;
  }
  if (rate_ == kUnlimited) return true;
  const auto elapsed_ms = static_cast<double>(now - std::exchange(credited_at_, now));
  const double earned = 0.9 * rate_ * std::max(elapsed_ms, 0.0) / kPacerSecondMs;
  credit_ = std::min(credit_ + earned, std::max(1.0, 0.1 * rate_));
  return credit_ >= 1;
}

void Pacer::OnAccepted(TimeMs now) {
  if (now - second_began_ >= kPacerSecondMs) {
    accepted_ = 0;
    second_began_ = now;
  }
  most_accepted_ = std::max(most_accepted_, ++accepted_);
}

void Pacer::OnOverload(TimeMs now) {
  if (most_accepted_ == 0) return;
  const bool recurs = hold_ms_ > 0 && now - raise_at_ < kLongestHoldMs;
  hold_ms_ = recurs ? std::min(4 * hold_ms_, kLongestHoldMs) : kFirstHoldMs;
  raise_at_ = now + hold_ms_;
  // An overload right after the last one has seen too few messages to say much.
  const uint32_t floor = recurs && now - overloaded_at_ < kFirstHoldMs ? rate_ / 2 : 0;
  rate_ = std::min(rate_, std::max({std::exchange(most_accepted_, 0), floor, kLowestRate}));
  overloaded_at_ = now;
  credit_ = 0;
  credited_at_ = now;
}

}  // namespace skein::connectors

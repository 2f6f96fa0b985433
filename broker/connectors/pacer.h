// How fast a bridge sends.
//
// Purpose: enforces `max_rate`, and discovers a rate limit that the remote broker does not
// announce. After an overload, the rate drops to the most messages that the remote broker accepted
// in one second since the previous overload. The rate stays there for a while, longer after each
// overload, and then doubles every second. Thread: pure.
#pragma once

#include <cstdint>

#include "broker/base/types.h"

namespace skein::connectors {

class Pacer {
 public:
  static constexpr uint32_t kUnlimited = UINT32_MAX;
  static constexpr uint32_t kLowestRate = 10;
  static constexpr TimeMs kFirstHoldMs = 5'000;
  static constexpr TimeMs kLongestHoldMs = 60'000;

  // A rate is the most messages in any one second; on average 90 % of it are sent.
  explicit Pacer(uint32_t max_rate) : max_rate_(max_rate), rate_(max_rate) {}

  bool MaySend(TimeMs now);
  void OnSent() { credit_ -= 1; }
  void OnAccepted(TimeMs now);
  // Does nothing if no message was accepted since the last overload: then the rate is not the
  // cause.
  void OnOverload(TimeMs now);

  uint32_t rate() const { return rate_; }

 private:
  const uint32_t max_rate_;
  uint32_t rate_;
  double credit_ = 0;  // messages
  TimeMs credited_at_ = 0;
  TimeMs raise_at_ = 0;
  TimeMs hold_ms_ = 0;
  TimeMs overloaded_at_ = 0;
  TimeMs second_began_ = 0;
  uint32_t accepted_ = 0;       // messages accepted since second_began_
  uint32_t most_accepted_ = 0;  // the highest such count since the last overload
};

}  // namespace skein::connectors

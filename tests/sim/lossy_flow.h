// One direction of a TCP connection that loses packets.
//
// Purpose: when what is sent gets through, and what the kernel would count. Under load most losses
// are mended at once; a lost last segment stalls the flow until a retransmission and one of
// two acknowledgements arrive: first a probe, then time-outs that double. Thread: confined to the
// run.
#pragma once

#include <algorithm>
#include <cstdint>
#include <random>

#include "broker/base/types.h"

namespace skein::sim {

class LossyFlow {
 public:
  // Once a tick, in which the flow has so many segments to send.
  void Send(int segments, int loss_percent, TimeMs now, std::mt19937_64* random) {
    if (now < retry_at_) return;
    const auto is_lost = [&] {
      return loss_percent > 0 && static_cast<int>((*random)() % 100) < loss_percent;
    };
    bool last_lost = false;
    for (int i = 0; i < (stalled() ? 1 : segments); ++i) {
      last_lost = is_lost();
      ++sent;
      lost += last_lost ? 1 : 0;
    }
    if (!last_lost && !(stalled() && is_lost() && is_lost())) {
      stalled_since_ = kNever;
      return;
    }
    stalled_since_ = std::min(stalled_since_, now);
    retry_at_ = now + std::max(kFirstTimeoutMs, now - stalled_since_);
  }
  bool stalled() const { return stalled_since_ != kNever; }
  TimeMs stalled_since() const { return stalled_since_; }

  uint64_t sent = 0;
  uint64_t lost = 0;

 private:
  static constexpr TimeMs kFirstTimeoutMs = 200;

  TimeMs stalled_since_ = kNever;
  TimeMs retry_at_ = 0;
};

}  // namespace skein::sim

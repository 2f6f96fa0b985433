// The rate at which a shard disconnects clients in a planned drain or hand-over.
//
// Purpose: clients that are disconnected together reconnect together, with their handshakes and
// logins. Hand-overs of partitions and the end of a drain therefore share one rate. Failures are
// not paced. Owner and thread: ConnectionTable. Limits: the clients of one partition go together;
// later clients wait until the rate has caught up.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/base/rate.h"
#include "broker/base/types.h"

namespace skein::shard {

class DrainPace {
 public:
  // Poll interval of waiting callers. One step's share of clients may go at once.
  static constexpr TimeMs kStepMs = 50;

  // per_second: 0 for no limit.
  explicit DrainPace(uint64_t per_second) : per_second_(per_second) {}

  bool Allows(TimeMs now) const { return rate_.even_at() <= now + kStepMs; }
  void Consume(uint64_t clients, TimeMs now) {
    if (per_second_ != 0) rate_.Take(clients, per_second_, now);
  }
  // Raises the rate, if needed, so that `clients` are disconnected within `ms`.
  void Fit(uint64_t clients, TimeMs ms) {
    if (per_second_ == 0) return;
    const auto within = static_cast<uint64_t>(std::max<TimeMs>(ms, 1));
    per_second_ = std::max(per_second_, (clients * 1'000 + within - 1) / within);
    rate_ = {};
  }

 private:
  uint64_t per_second_;
  Rate rate_;
};

}  // namespace skein::shard

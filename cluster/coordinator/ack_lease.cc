#include "cluster/coordinator/ack_lease.h"

#include <algorithm>
#include <cstdlib>

namespace skein::cluster {

std::optional<shard::LeaseChanged> AckLease::Extend(bool counted, TimeMs read_at,
                                                    TimeMs confirmed_at) {
  const TimeMs confirmed_until = counted ? confirmed_at + right_ms_ : 0;
  until_ = counted ? std::max({until_, read_at + right_ms_, confirmed_until}) : 0;
  if (counted == told_counted_ && told_until_ >= 0 && until_ < told_until_ + right_ms_ / 8 &&
      std::abs(confirmed_until - told_confirmed_) < right_ms_ / 8)
    return std::nullopt;
  shard::LeaseChanged event;
  event.counted = told_counted_ = counted;
  event.until = told_until_ = until_;
  event.confirmed_until = told_confirmed_ = confirmed_until;
  return event;
}

}  // namespace skein::cluster

#include "cluster/coordinator/ack_lease.h"

#include <algorithm>
#include <cstdlib>

namespace skein::cluster {

std::optional<shard::LeaseChanged> AckLease::Extend(bool counted, TimeMs read_at,
                                                    TimeMs confirmed_at) {
  const TimeMs confirmed_until = counted ? confirmed_at + right_ms_ : 0;
  until_ = counted ? std::max({until_, read_at + right_ms_, confirmed_until}) : 0;
  if (told_ && counted == told_->counted && until_ < told_->until + right_ms_ / 8 &&
      std::abs(confirmed_until - told_->confirmed_until) < right_ms_ / 8)
    return std::nullopt;
  told_ = {.counted = counted, .until = until_, .confirmed_until = confirmed_until};
  return told_;
}

}  // namespace skein::cluster

// Which messages can wait to share a sync.
//
// Purpose: a later PUBACK cannot slow down a publisher that sends rarely. So this class remembers,
// by a hash of the client id, when a shard last had a message of a publisher. Publishers whose
// hashes collide look busy, which only costs a sync. Owner and thread: Journal, confined to the
// shard. Limits: kSlots bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/base/types.h"

namespace skein::shard {

class PublisherPace {
 public:
  // Notes a message. Returns true if its publisher had paused for at least 128 ms, and another such
  // message has come in the last `batch_ms`. All deliveries of one message get the same answer.
  bool JoinsBatch(uint32_t client_hash, TimeMs now, TimeMs batch_ms) {
    if (last_ == std::pair(client_hash, now)) return joins_;
    last_ = {client_hash, now};
    const auto period = static_cast<uint8_t>(now / kPeriodMs);
    const uint8_t before = std::exchange(periods_[client_hash >> 16], period);
    const bool paused = static_cast<uint8_t>(period - before) > kPausePeriods;
    return joins_ = paused && now - std::exchange(last_paused_at_, now) < batch_ms;
  }

 private:
  static constexpr size_t kSlots = 65'536;
  static constexpr TimeMs kPeriodMs = 64;
  static constexpr uint8_t kPausePeriods = 2;

  std::vector<uint8_t> periods_ = std::vector<uint8_t>(kSlots);
  std::pair<uint32_t, TimeMs> last_;
  TimeMs last_paused_at_ = 0;
  bool joins_ = false;
};

}  // namespace skein::shard

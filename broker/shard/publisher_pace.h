// Which messages can wait to share a sync.
//
// Purpose: a later PUBACK cannot slow down a publisher that sends rarely. So this class remembers,
// by a hash of the client id, when a shard last had a message of a publisher. Publishers whose
// hashes collide look busy, which only costs a sync. Owner and thread: Journal, confined to the
// shard. Limits: kSlots bytes.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/base/types.h"

namespace skein::shard {

class PublisherPace {
 public:
  explicit PublisherPace(TimeMs batch_ms) : batch_ms_(batch_ms) {}

  // Notes a message. Returns true if its publisher had paused, and it is the third such message
  // within two batches. All deliveries of one message get the same answer. A busy publisher may
  // spread its messages over all `shards` of the cluster, so the pause has to last 64 ms for each.
  bool JoinsBatch(uint32_t client_hash, TimeMs now, size_t shards) {
    if (last_ == std::pair(client_hash, now)) return joins_;
    last_ = {client_hash, now};
    const auto period = static_cast<uint8_t>(now / kPeriodMs);
    const uint8_t before = std::exchange(periods_[client_hash >> 16], period);
    const size_t pause = static_cast<uint8_t>(period - before);
    if (pause <= std::clamp(shards, kLeastPause, kMostPause)) return joins_ = false;
    joins_ = now - paused_at_[0] < 2 * batch_ms_;
    paused_at_ = {paused_at_[1], now};
    return joins_;
  }

 private:
  static constexpr size_t kSlots = 65'536;
  static constexpr TimeMs kPeriodMs = 64;
  static constexpr size_t kLeastPause = 2;  // in periods
  static constexpr size_t kMostPause = 128;

  const TimeMs batch_ms_;
  std::vector<uint8_t> periods_ = std::vector<uint8_t>(kSlots);
  std::pair<uint32_t, TimeMs> last_;
  std::array<TimeMs, 2> paused_at_ = {};  // the last two messages after a pause
  bool joins_ = false;
};

}  // namespace skein::shard

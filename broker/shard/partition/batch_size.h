// How many bytes of a snapshot the owner sends for one answer of the follower.
//
// Purpose: each answer takes a round trip and a sync, so small batches leave a fast link idle.
// Large batches delay the other mail on a slow link. The size therefore grows while a larger batch
// takes little more time than the quickest one. Thread: a plain value. Limits: kLeastBytes to
// kMostBytes.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/base/types.h"

namespace skein::shard::partition {

class BatchSize {
 public:
  static constexpr uint64_t kLeastBytes = uint64_t{256} << 10;
  static constexpr uint64_t kMostBytes = uint64_t{4} << 20;
  // About this long, batches may wait for the link or for the follower's disk.
  static constexpr TimeMs kQueueMs = 100;

  uint64_t bytes() const { return bytes_; }

  // The follower has answered for a batch. sent: its bytes, but at most bytes() of that time.
  void OnAnswer(uint64_t sent, TimeMs round_trip) {
    // If even the smallest batches are slow, their size is not the cause.
    const bool smallest = std::max(sent, bytes_) == kLeastBytes;
    quickest_ = smallest ? round_trip : std::min(quickest_, round_trip);
    bytes_ = round_trip - quickest_ < kQueueMs ? std::clamp(2 * sent, bytes_, kMostBytes)
                                               : std::clamp(sent / 2, kLeastBytes, bytes_);
  }

 private:
  uint64_t bytes_ = kLeastBytes;
  TimeMs quickest_ = kNever;
};

}  // namespace skein::shard::partition

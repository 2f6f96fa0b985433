// How long a node that was evicted waits before it returns.
//
// Purpose: the node rejoins only after its links have been stable for some time. That time starts
// at kFirstMs and doubles with each consecutive eviction. Thread: a value. Source of the rules:
// docs/adr/0026.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/base/types.h"

namespace skein::cluster {

class Probation {
 public:
  static constexpr TimeMs kFirstMs = 2'000;
  static constexpr TimeMs kLongestMs = 64'000;
  // After the node has served this long, its earlier evictions no longer count.
  static constexpr TimeMs kSettledMs = 300'000;

  // evictions: the consecutive evictions of this node's earlier processes.
  explicit Probation(uint32_t evictions) : evictions_(evictions) {}

  void OnEvicted(TimeMs served_ms) { evictions_ = served_ms >= kSettledMs ? 1 : evictions_ + 1; }
  uint32_t evictions() const { return evictions_; }
  TimeMs ms() const {
    return evictions_ == 0 ? 0 : std::min(kFirstMs << std::min(evictions_ - 1, 10U), kLongestMs);
  }
  // Why the node does not join yet.
  std::string Describe() const {
    return absl::StrCat("it was out of service ", evictions_,
                        evictions_ == 1 ? " time" : " times in a row",
                        ", and returns when its links have lasted ", ms() / 1'000, " s");
  }

 private:
  uint32_t evictions_;
};

}  // namespace skein::cluster

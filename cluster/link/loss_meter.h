// The evidence that a link loses too many packets to serve clients.
//
// Purpose: tells heavy loss (30 %, at which TCP stalls for seconds again and again) from tolerable
// loss (10 %), by a cumulative sum of the log-likelihood ratio of the two. Lost segments raise the
// sum and segments that arrive lower it; it rises from about 19 % on. It counts segments and not
// time, so a busy or stalled process is no evidence. Thread: confined; no I/O and no clock.
#pragma once

#include <algorithm>
#include <cstdint>

namespace skein::cluster {

class LossMeter {
 public:
  // Evidence, in hundredths of a nat. The evidence from the two ends of a link is added up.
  static constexpr int kProof = 1'200;
  static constexpr int kDoubt = kProof / 4;

  // Once a second, with the segments of that second.
  void Add(uint64_t sent, uint64_t lost) {
    const auto arrived = static_cast<int64_t>(sent - std::min(lost, sent));
    const int64_t weight = static_cast<int64_t>(lost) * kLost - arrived * kArrived;
    evidence_ += static_cast<int>(std::clamp<int64_t>(weight, -2 * kMostASecond, kMostASecond));
    evidence_ = std::clamp(evidence_, 0, kProof);
  }
  int evidence() const { return evidence_; }

 private:
  static constexpr int kLost = 110;    // ln(0.3 / 0.1)
  static constexpr int kArrived = 25;  // ln(0.9 / 0.7)
  // A proof takes three bad samples, however many segments a burst has cost both ends. Large
  // messages lose many segments at once, so a good second makes up for two bad ones.
  static constexpr int kMostASecond = 280;

  int evidence_ = 0;
};

}  // namespace skein::cluster

#include "cmd/skeinmq-bench/opening.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "cmd/skeinmq-bench/clock.h"

namespace skein::bench {

absl::Status Open(Fleet& fleet, size_t first, size_t end, double rate, double stall_seconds) {
  const uint64_t begin = NowNanos();
  const auto stall_ns = static_cast<uint64_t>(stall_seconds * 1e9);
  const auto due_ns = [&](size_t client) {
    return rate > 0
               ? begin + static_cast<uint64_t>(static_cast<double>(client - first) / rate * 1e9)
               : begin;
  };
  const size_t total = fleet.ready() + end - first;
  size_t next = first;
  size_t ready = fleet.ready();
  uint64_t progress_ns = begin;
  while (fleet.ready() < total) {
    uint64_t now = NowNanos();
    while (next < end && fleet.opening() + fleet.leaving() < kOpeningAtOnce &&
           due_ns(next) <= now) {
      if (absl::Status status = fleet.Start(fleet.clients()[next++]); !status.ok()) return status;
      progress_ns = now;
    }
    uint64_t wait = kTurnNanos;
    if (next < end && due_ns(next) > now) wait = std::min(wait, due_ns(next) - now);
    if (absl::Status status = fleet.Turn(wait); !status.ok()) return status;
    now = NowNanos();
    if (fleet.ready() != ready) {
      ready = fleet.ready();
      progress_ns = now;
    } else if (now - progress_ns > stall_ns) {
      return absl::DeadlineExceededError(absl::StrCat(
          ready, " of ", total, " clients are ready, and no more for ", stall_seconds, " s"));
    }
  }
  return absl::OkStatus();
}

absl::Status AwaitLeaving(Fleet& fleet, double stall_seconds) {
  const uint64_t end = NowNanos() + static_cast<uint64_t>(stall_seconds * 1e9);
  while (fleet.leaving() > 0) {
    if (NowNanos() > end) {
      return absl::DeadlineExceededError(absl::StrCat(fleet.leaving(), " connections are open ",
                                                      stall_seconds, " s after DISCONNECT"));
    }
    if (absl::Status status = fleet.Turn(kTurnNanos); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace skein::bench

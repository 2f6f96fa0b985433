// Opens and closes a fleet's connections, not too many at once.
#pragma once

#include <cstddef>

#include "absl/status/status.h"
#include "cmd/skeinmq-bench/fleet.h"

namespace skein::bench {

inline constexpr size_t kOpeningAtOnce = 256;

// Starts the clients from `first` up to `end` and returns when all are ready. `rate`: connections a
// second, 0 = as fast as possible.
absl::Status Open(Fleet& fleet, size_t first, size_t end, double rate, double stall_seconds);

// Returns when the broker has hung up on all clients that leave.
absl::Status AwaitLeaving(Fleet& fleet, double stall_seconds);

}  // namespace skein::bench

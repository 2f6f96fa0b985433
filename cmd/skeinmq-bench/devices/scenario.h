// `devices`: the phases of a fleet's life, and the check of the books (docs/load-testing.md).
#pragma once

#include "absl/status/statusor.h"
#include "cmd/skeinmq-bench/devices/outcome.h"
#include "cmd/skeinmq-bench/options.h"

namespace skein::bench::devices {

// Writes progress to standard error, and handles SIGUSR1, SIGTERM and SIGINT. An error means that
// the run could not begin; all later failures are in the outcome.
absl::StatusOr<Outcome> Run(const Options& options);

}  // namespace skein::bench::devices

// `demo`: the example fleet of docs/getting-started.md, which deploy/quickstart.sh --demo runs.
//
// It measures nothing and keeps no books, so its memory does not grow. deploy/demo has the users
// and definitions that it expects.
#pragma once

#include "cmd/skeinmq-bench/options.h"

namespace skein::bench::demo {

// Runs until a signal ends the process. Clients reconnect to any node. Each cause of a lost
// connection or a refused message is written to standard error once.
[[noreturn]] void Run(const Options& options);

}  // namespace skein::bench::demo

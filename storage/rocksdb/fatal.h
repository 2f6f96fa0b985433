// The end of the process when the disk fails.
//
// Purpose: after a write that failed nobody knows what is on disk, so going on would make promises
// false. One clear line, then abort(): the next start replays what really is there. A process that
// was stopped while its disk is full is no defect, and ends with exit code 1. Thread: any.
#pragma once

#include <string>
#include <string_view>

#include "broker/base/log.h"

namespace skein::storage {

// What an operator can do about a damaged store; it follows the error. saved_to: where, in the data
// directory, --repair keeps what it drops there; empty: --repair cannot mend that damage.
std::string DamageAdvice(std::string_view saved_to);
// The same for a read that failed. --repair mends what RocksDB finds, not a row that is missing or
// makes no sense. Empty: it is no damage.
std::string ReadAdvice(std::string_view why);

// "doing" as in "writing the log". Logs to `log` (may be null) and to standard error.
[[noreturn]] void Fatal(Logger* log, std::string_view doing, std::string_view why);

}  // namespace skein::storage

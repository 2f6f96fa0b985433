// Log lines that clients can cause.
//
// Purpose: whatever clients do, the log stays readable and its disk free. Owner and thread:
// ShardState, confined to the shard. Limits: kLinesASecond; the others are counted, and a line in a
// later second says how many they were.
#pragma once

#include "broker/base/log.h"
#include "broker/base/types.h"

namespace skein::shard {

class ClientLog {
 public:
  static constexpr uint32_t kLinesASecond = 50;

  explicit ClientLog(Logger* log) : log_(log) {}

  // Whether one more line may be written. Asked only for a level that is enabled.
  bool Admits(TimeMs now) {
    if (now - second_ >= 1'000) {
      if (lines_ > kLinesASecond)
        log_->Log(LogLevel::kWarn, "log.suppressed", {{"lines", lines_ - kLinesASecond}});
      if (unaudited_ > 0) log_->Log(LogLevel::kWarn, "access.unlogged", {{"lines", unaudited_}});
      second_ = now;
      lines_ = 0;
      unaudited_ = 0;
    }
    return ++lines_ <= kLinesASecond;
  }

  // The same for a refusal by the access rules: gaps in the audit trail are also told on their own.
  bool AdmitsAudit(TimeMs now) {
    if (Admits(now)) return true;
    ++unaudited_;
    return false;
  }

 private:
  Logger* const log_;
  TimeMs second_ = 0;
  uint64_t lines_ = 0;
  uint64_t unaudited_ = 0;
};

}  // namespace skein::shard

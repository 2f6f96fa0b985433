// What main and the admin API tell each other about the configuration.
//
// Purpose: the values in force with their sources, and a reload that an operator asks for: main
// does it, as on SIGHUP, and says how it went. Owner: cmd/. Thread: Post(), TakeAsked() and
// Answer() are main's; the rest on any. Limits: one reload at a time; others wait for the same one.
// Errors: Reload() gives up after kReloadMs.
#pragma once

#include <condition_variable>
#include <mutex>
#include <vector>

#include "absl/status/status.h"
#include "broker/admin/operations/settings.h"
#include "broker/base/mutex.h"
#include "broker/server/config/agreement.h"
#include "broker/server/config/config.h"
#include "broker/server/config/loader.h"

namespace skein::admin {

// Each key with its value; lists of maps as a key a field, `listeners[0].url`.
std::vector<ops::ConfigValue> ValuesOf(const config::Config& config,
                                       const config::Origins& origins);

class ConfigBoard {
 public:
  static constexpr int kReloadMs = 15'000;  // a million users take seconds

  // Operators see `in_use`. Nodes compare `config`, because derived values differ by machine.
  // copies: the number that the node runs with, also if cluster.copies is not set.
  void Post(config::Config config, config::Config in_use, const config::Origins& origins,
            uint32_t copies);
  bool TakeAsked();
  void Answer(const absl::Status& status);

  std::vector<ops::ConfigValue> Values() const { return values_.Get(); }
  config::Digests Digests() const { return digests_.Get(); }
  absl::Status Reload();

 private:
  Guarded<std::vector<ops::ConfigValue>> values_;
  Guarded<config::Digests> digests_;
  std::mutex mutex_;
  std::condition_variable answered_;
  bool asked_ = false;
  uint64_t answers_ = 0;
  absl::Status last_;
};

}  // namespace skein::admin

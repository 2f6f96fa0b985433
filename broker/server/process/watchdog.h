// Tells systemd's watchdog that the process is alive.
//
// Purpose: see WatchdogSec= in systemd.service(5), and sd_notify(3) for the protocol, which is one
// datagram. Owner: the process. Thread: one of its own, which calls `alive`. Errors: a datagram
// that cannot be sent counts as a sign of life that is missing.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/synchronization/notification.h"

namespace skein::process {

class Watchdog {
 public:
  // Returns null if the environment does not enable systemd's watchdog.
  static std::unique_ptr<Watchdog> Start(std::function<bool()> alive);

  Watchdog(std::string socket, std::chrono::microseconds timeout, std::function<bool()> alive);
  ~Watchdog();

 private:
  absl::Notification stop_;
  std::thread thread_;
};

}  // namespace skein::process

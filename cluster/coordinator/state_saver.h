// Writes the node's file on a thread of its own.
//
// Purpose: a node whose disk hangs or is full must still follow the cluster's state, and step
// aside. The writes also serve as the probe of a disk that has nothing else to write. Owner:
// SharedState. Thread: its functions on one thread. Limits: only the newest content waits. Errors:
// logged; a write that failed is repeated by the next Probe().
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "broker/base/log.h"
#include "cluster/coordinator/fitness.h"
#include "cluster/coordinator/node_file.h"

namespace skein::cluster {

class StateSaver {
 public:
  static constexpr std::chrono::milliseconds kPatience{250};

  explicit StateSaver(Logger* log) : log_(*log), thread_([this] { Run(); }) {}
  // Waits for what is left to write.
  ~StateSaver();

  // Waits for the write, but not once the disk has been busy for kPatience.
  void Save(const NodeFile& file);
  // Writes the file again without waiting, unless a write began within the last second.
  void Probe(const NodeFile& file);
  DiskHealth Health() const;

 private:
  using Clock = std::chrono::steady_clock;

  void Run();

  Logger& log_;
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<NodeFile> next_;
  Clock::time_point began_;  // when the last write began
  bool writing_ = false;
  bool failed_ = false;
  bool stopping_ = false;
  std::thread thread_;
};

}  // namespace skein::cluster

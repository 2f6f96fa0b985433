// Follows the size of the StatefulSet while that matters.
//
// Purpose: while a node is offline, finds out whether that node was scaled away, and if so marks it
// as permanently offline. While this node stops, reads the size for the StopPlan. At other times
// the API server is not asked. Thread: one of its own; the functions on any. Life: within that of
// the coordinator, which has joined.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "broker/base/log.h"
#include "cluster/coordinator/coordinator.h"
#include "cluster/coordinator/scale_reader.h"

namespace skein::cluster {

class ScaleWatch {
 public:
  ScaleWatch(StatefulSetAddress address, Coordinator* coordinator, Logger* log);
  ~ScaleWatch();

  // This node stops: the scale is read now, and then each second.
  void BeginStop();
  // Returns the result of the latest read that began after BeginStop(). Each result is returned
  // only once.
  std::optional<absl::StatusOr<Scale>> TakeAnswer();

 private:
  void Run();
  void GiveUp(const absl::StatusOr<Scale>& scale, const ClusterState& before);

  ScaleReader reader_;
  Coordinator& coordinator_;
  Logger& log_;
  std::string error_;  // the error of the last read; only thread_ uses it

  std::mutex mutex_;
  std::condition_variable wake_;
  bool stops_ = false;
  bool ends_ = false;
  std::optional<absl::StatusOr<Scale>> answer_;
  std::thread thread_;
};

}  // namespace skein::cluster

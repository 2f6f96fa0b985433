// The figures of the node's last minutes, and of its last day.
//
// Purpose: a dashboard opens with curves, and latencies are those of the last seconds, not of all
// since the start. Thread: any. Limits: kSamples, one a second, and kMinutes, one a minute; then
// the oldest goes.
#pragma once

#include <cstddef>
#include <deque>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/admin/operations/status.h"
#include "broker/base/counter.h"
#include "broker/base/mutex.h"

namespace skein::admin {

class NodeHistory {
 public:
  static constexpr size_t kSamples = 180;
  static constexpr size_t kMinutes = 24 * 60;
  static constexpr size_t kLatencySamples = 10;  // what a latency is measured over

  struct Sample {
    ops::NodeFigures figures;
    // Since the node started.
    LatencyHistogram ack;
    LatencyHistogram deliver;
  };

  // The latencies of its figures are filled in.
  void Add(Sample sample);
  ops::NodeFigures FiguresOf(const Sample& sample) const;
  // The oldest first.
  std::vector<ops::NodeFigures> All() const;
  // The same by minute; latencies are those of the whole minute.
  std::vector<ops::NodeFigures> Minutes() const;

 private:
  ops::NodeFigures WithLatencies(const Sample& sample) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable Mutex mutex_;
  std::deque<Sample> samples_ ABSL_GUARDED_BY(mutex_);
  std::deque<ops::NodeFigures> minutes_ ABSL_GUARDED_BY(mutex_);
  Sample last_minute_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::admin

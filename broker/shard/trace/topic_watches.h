// The topic filters that operators watch on one node.
//
// Purpose: a watch begins when its filter is first asked for and ends by itself, between kLeaseMs /
// 2 and kLeaseMs after the last request. Readers of the same filter share one watch. Owner: cmd/.
// Thread: any. Limits: kMaxWatches at a time.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/shard/trace/topic_watch.h"
#include "broker/shard/trace/tracer.h"

namespace skein::trace {

class TopicWatches {
 public:
  static constexpr size_t kMaxWatches = 8;
  static constexpr TimeMs kLeaseMs = 30'000;

  struct Lease {
    std::shared_ptr<const TopicWatch> watch;  // null: kMaxWatches is reached
    bool changed = false;                     // the shards need new targets
  };
  Lease Renew(const std::string& filter, TimeMs now);

  // Appends the watches that run.
  void AddTargets(TimeMs now, Targets* targets) const;

 private:
  mutable Mutex mutex_;
  std::map<std::string, Target> by_filter_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::trace

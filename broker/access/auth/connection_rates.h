// How fast connections may come, by listener and by source.
//
// Purpose: token buckets of one second's worth that refuse instead of waiting. A source is what
// SourceOf() says. Thread: any. Limits: the last kMaxSources sources of a listener are remembered;
// beyond, the one that has been silent for longest starts anew when it comes again.
#pragma once

#include "absl/base/thread_annotations.h"
#include "broker/base/address_range.h"
#include "broker/base/mutex.h"
#include "broker/base/rate.h"
#include "broker/base/recent_map.h"
#include "broker/base/types.h"

namespace skein::auth {

class ConnectionRates {
 public:
  static constexpr size_t kMaxSources = 100'000;

  // Connections a second; 0: no limit.
  struct Options {
    uint32_t all = 0;
    uint32_t per_source = 0;
    uint64_t most_bytes = UINT64_MAX;  // of the table of sources
  };

  // Keeps what was counted.
  void Configure(const Options& options);

  // A connection to the listener. Null: it may come in; else why not, static storage.
  const char* AdmitAny(TimeMs now);
  // The same by its source.
  const char* AdmitSource(const IpBytes& source, TimeMs now);

 private:
  Mutex mutex_;
  Options options_ ABSL_GUARDED_BY(mutex_);
  Rate all_ ABSL_GUARDED_BY(mutex_);
  RecentMap<IpBytes, Rate> sources_ ABSL_GUARDED_BY(mutex_){kMaxSources};
};

}  // namespace skein::auth

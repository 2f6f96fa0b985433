skein_library(trace
  SOURCES book.cc topic_watch.cc topic_watches.cc tracer.cc
  PUBLIC_DEPS skein::base skein::mqtt absl::core_headers absl::flat_hash_map absl::status
  DEPS skein::routing)

skein_library(trace UNIT core
  SOURCES message_feed.cc topic_watch.cc topic_watches.cc tracer.cc
  COLD_SOURCES book.cc
  PUBLIC_DEPS skein::base skein::mqtt absl::core_headers absl::flat_hash_map absl::status
  DEPS skein::routing)

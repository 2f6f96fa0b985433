skein_library(storage_memory UNIT adapters
  SOURCES retained_store.cc session_store.cc
  PUBLIC_DEPS skein::base skein::mqtt absl::core_headers
  DEPS skein::routing skein::session skein::storage_log)

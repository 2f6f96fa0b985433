skein_library(storage_memory UNIT adapters
  SOURCES retained_store.cc session_store.cc
  PUBLIC_DEPS skein::base skein::mqtt skein::storage_log absl::core_headers
  DEPS skein::routing skein::session)

# Connectors, checks, queues, receipts and stamps at run time.
skein_library(definitions UNIT config
  COLD_SOURCES changes.cc document.cc entry.cc filter_history.cc keeper.cc merge.cc prepare.cc
  PUBLIC_DEPS absl::statusor skein::base skein::catalog skein::config skein::connectors_core
  DEPS absl::strings nlohmann_json::nlohmann_json skein::auth skein::connectors skein::entries_proto skein::json skein::net
    Threads::Threads yaml-cpp)

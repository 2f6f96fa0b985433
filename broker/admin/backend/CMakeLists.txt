skein_library(admin_backend UNIT core
  COLD_SOURCES
    ban_book.cc clients.cc config_board.cc messages.cc node_history.cc settings.cc stored_messages.cc traces.cc work_queues.cc
  PUBLIC_DEPS skein::admin skein::config skein::shard
  DEPS absl::strings absl::time nlohmann_json::nlohmann_json)

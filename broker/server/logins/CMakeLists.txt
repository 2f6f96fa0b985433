skein_library(logins UNIT adapters
  COLD_SOURCES external_logins.cc login_query.cc postgres_logins.cc web_server.cc
  PUBLIC_DEPS skein::tenants skein::auth skein::base skein::config skein::connectors
  DEPS absl::strings nlohmann_json::nlohmann_json skein::json Threads::Threads)

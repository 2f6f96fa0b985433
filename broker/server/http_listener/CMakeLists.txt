# In `adapters`, so that only one optimised unit compiles nlohmann_json.
skein_library(http_listener UNIT adapters
  SOURCES emqx_api.cc exchange.cc gateway.cc http_transport.cc messages.cc publish_call.cc reply_match.cc
  PUBLIC_DEPS skein::base skein::formats skein::mqtt skein::net absl::statusor
  DEPS skein::config skein::json skein::payload skein::routing absl::strings nlohmann_json::nlohmann_json)

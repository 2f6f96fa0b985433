skein_library(config UNIT config
  COLD_SOURCES
    checks.cc cluster_peers.cc connector_fields.cc fields.cc key_names.cc keys.cc keys_print.cc limit_keys.cc
    listener_url.cc loader.cc log_format.cc logging.cc
    node_rules.cc record_lists.cc reload_plan.cc tenancy.cc transport_rules.cc values.cc yaml_reader.cc
    agreement.cc auto_subscribe_fields.cc definition_rules.cc definitions_file.cc disk_quotas.cc formats.cc streams.cc targets.cc
    queue_notes.cc web_server_checks.cc
  DEPS absl::strings absl::time skein::auth skein::json skein::routing skein::user_import nlohmann_json::nlohmann_json
    spdlog::spdlog yaml-cpp
  PUBLIC_DEPS absl::flat_hash_map skein::base skein::connectors_core Threads::Threads)

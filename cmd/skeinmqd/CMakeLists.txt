skein_library(skeinmqd_flags UNIT config
  COLD_SOURCES flags.cc
  PUBLIC_DEPS skein::config
  DEPS absl::strings skein::admin skein::commit CLI11::CLI11)

skein_library(skeinmqd_run UNIT core
  COLD_SOURCES admin_door.cc admin_node.cc broker_options.cc connector_set.cc node_metrics.cc reload.cc run.cc stores.cc sys_publisher.cc
    check.cc definition_ports.cc
  PUBLIC_DEPS skein::session
  DEPS
    absl::time nlohmann_json::nlohmann_json skein::admin skein::admin_backend skein::admin_dashboard skein::auth skein::cluster_control
    skein::cluster_coordinator skein::broker_upgrade skein::cluster_version skein::commit skein::config skein::connectors skein::metrics
    skein::net skein::process skein::security skein::shard skein::skeinmqd_flags skein::storage_memory skein::storage_rocksdb
    skein::cluster_transition skein::definitions skein::user_import skein::users)

add_executable(skeinmqd main.cc)
target_link_libraries(skeinmqd PRIVATE skein_flags skein::skeinmqd_run)
install(TARGETS skeinmqd RUNTIME DESTINATION bin)

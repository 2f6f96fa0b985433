skein_library(skeinmqd_flags UNIT core
  COLD_SOURCES flags.cc
  PUBLIC_DEPS skein::config
  DEPS absl::strings skein::commit CLI11::CLI11)

skein_library(skeinmqd_run UNIT core
  COLD_SOURCES
    admin_clients.cc admin_door.cc admin_messages.cc admin_node.cc admin_settings.cc admin_traces.cc ban_book.cc client_memory.cc
    clustering.cc clustering_admin.cc config_board.cc node_history.cc node_metrics.cc random.cc reload.cc run.cc
    cluster_certificates.cc connector_set.cc execute_self.cc node_drain.cc
    outbox_feeder.cc reload_plan.cc stores.cc sys_publisher.cc watchdog.cc
    process_limits.cc
  DEPS
    nlohmann_json::nlohmann_json
    absl::time skein::admin skein::admin_dashboard skein::auth skein::cluster_coordinator skein::cluster_link skein::cluster_table
    skein::cluster_version skein::commit skein::skeinmqd_flags
    skein::config skein::connectors skein::metrics skein::net skein::security skein::shard skein::storage_memory skein::storage_rocksdb
    skein::user_import skein::users)

add_executable(skeinmqd main.cc)
target_link_libraries(skeinmqd PRIVATE skein_flags skein::skeinmqd_run)
install(TARGETS skeinmqd RUNTIME DESTINATION bin)

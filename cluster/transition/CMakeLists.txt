# In the unit of the broker, whose headers it needs.
skein_library(cluster_transition UNIT core
  COLD_SOURCES peers_file.cc start_guard.cc stranding.cc
  PUBLIC_DEPS skein::cluster_coordinator skein::shard_core skein::storage_rocksdb absl::status absl::statusor
  DEPS absl::strings nlohmann_json::nlohmann_json skein::cluster_table)

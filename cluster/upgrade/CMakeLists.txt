# What only converts the data and the clusters of release 43dda70.
skein_library(cluster_upgrade UNIT adapters
  COLD_SOURCES inherited_outbox.cc old_bans.cc old_peers.cc outbox_feeder.cc state1.cc state1_upgrade.cc
  PUBLIC_DEPS skein::cluster_coordinator skein::cluster_link skein::shard skein::storage_rocksdb absl::status absl::statusor
  DEPS absl::strings nlohmann_json::nlohmann_json skein::admin_backend skein::cluster_proto skein::storage_log)

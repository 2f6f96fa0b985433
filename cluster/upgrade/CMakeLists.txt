# What only converts the data and the clusters of release 43dda70.
skein_library(cluster_upgrade UNIT adapters
  COLD_SOURCES inherited_outbox.cc old_peers.cc state1.cc state1_upgrade.cc
  PUBLIC_DEPS skein::cluster_coordinator skein::cluster_link skein::storage_rocksdb absl::status absl::statusor
  DEPS absl::strings nlohmann_json::nlohmann_json skein::cluster_proto skein::storage_log)

# In the broker's unit, so that the other one does not compile the shard's headers, too.
skein_library(broker_upgrade UNIT core
  COLD_SOURCES old_bans.cc outbox_feeder.cc
  PUBLIC_DEPS skein::cluster_upgrade skein::shard
  DEPS skein::admin_backend)

# In the unit of the broker and the configuration, whose headers it needs.
skein_library(cluster_control UNIT core
  COLD_SOURCES cluster_admin.cc cluster_certificates.cc clustering.cc
  PUBLIC_DEPS skein::admin skein::cluster_coordinator skein::cluster_link skein::broker_upgrade skein::cluster_version skein::config
    skein::cluster_transition skein::security skein::shard absl::status absl::statusor
  DEPS absl::strings absl::time skein::cluster_table skein::net)

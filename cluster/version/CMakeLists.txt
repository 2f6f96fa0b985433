skein_library(cluster_version UNIT adapters
  COLD_SOURCES version_keeper.cc
  PUBLIC_DEPS skein::base absl::status absl::statusor
  DEPS absl::strings)

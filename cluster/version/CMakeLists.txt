skein_library(cluster_version COLD SOURCES version_keeper.cc PUBLIC_DEPS skein::base absl::status absl::statusor DEPS absl::strings)

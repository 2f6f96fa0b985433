skein_library(cluster_wire UNIT adapters
  SOURCES decode.cc letters.cc records.cc routes.cc
  PUBLIC_DEPS skein::shard_core skein::net
  DEPS absl::strings skein::cluster_proto)

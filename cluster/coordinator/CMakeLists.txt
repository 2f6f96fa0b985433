skein_library(cluster_coordinator COLD
  SOURCES cluster_state.cc coordinator.cc etcd_store.cc failure_detector.cc kubernetes_store.cc node_file.cc shared_state.cc
    state1.cc state1_upgrade.cc
  PUBLIC_DEPS skein::cluster_link skein::shard_core absl::status absl::statusor
  DEPS absl::strings absl::time gRPC::grpc++ nlohmann_json::nlohmann_json skein::cluster_proto skein::cluster_table skein::net_http
    Threads::Threads)

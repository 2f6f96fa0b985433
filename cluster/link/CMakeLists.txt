skein_library(cluster_link UNIT adapters
  SOURCES route_queues.cc
  COLD_SOURCES
    clock_offset.cc clog_meter.cc credentials.cc door.cc exit_probe.cc grpc_log.cc heartbeat.cc hello.cc link_loop.cc link_sockets.cc
    peer_askers.cc peer_net.cc peer_table.cc question_desk.cc route_call.cc route_service.cc seeds.cc server_credentials.cc stream.cc
  PUBLIC_DEPS skein::shard_core skein::net absl::status absl::statusor
  DEPS absl::strings gRPC::grpc gRPC::grpc++ skein::cluster_proto skein::cluster_table skein::cluster_wire Threads::Threads)

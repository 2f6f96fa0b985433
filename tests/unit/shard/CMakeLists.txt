skein_library(shard_harness
  SOURCES client_sockets.cc harness.cc harness_nodes.cc journal_store.cc streamed_links.cc
  PUBLIC_DEPS skein::shard_core skein::storage_memory
  DEPS skein::cluster_link skein::cluster_proto skein::cluster_wire)
target_compile_options(skein_shard_harness PRIVATE ${SKEIN_SIMULATED_FLAGS})

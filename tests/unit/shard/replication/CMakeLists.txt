add_library(skein_cluster_model STATIC cluster_model.cc search.cc)
target_link_libraries(skein_cluster_model PUBLIC skein::replication PRIVATE skein_flags absl::flat_hash_set absl::hash)
skein_test(replication_test SOURCES protocol_test.cc DEPS skein_cluster_model)

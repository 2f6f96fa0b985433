skein_test(topology_test SOURCES definition_index_test.cc node_routes_test.cc DEPS skein::shard_core)

skein_test(topology_test SOURCES node_routes_test.cc DEPS skein::shard_core)

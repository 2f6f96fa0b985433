skein_test(routing_test
  SOURCES filter_index_test.cc filter_list_test.cc keyed_routes_test.cc
    retained_scan_test.cc route_table_test.cc slab_test.cc subscription_table_test.cc topic_test.cc
  DEPS skein::routing)

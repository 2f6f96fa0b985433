skein_library(routing UNIT core
  SOURCES
    filter_key.cc filter_list.cc filter_trie.cc keyed_routes.cc level_interner.cc retained_scan.cc route_table.cc subscription_table.cc
    topic.cc
  PUBLIC_DEPS skein::base absl::flat_hash_map absl::flat_hash_set absl::hash absl::inlined_vector absl::strings)

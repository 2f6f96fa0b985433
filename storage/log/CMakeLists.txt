skein_library(storage_log UNIT adapters
  SOURCES frame.cc last_writes.cc message_codec.cc records.cc retained_room.cc retained_stamp.cc retained_sums.cc
    stamped_retained_store.cc tombstones.cc
  PUBLIC_DEPS skein::base skein::mqtt skein::routing skein::session skein::storage_proto absl::btree absl::flat_hash_map
    absl::node_hash_map absl::status absl::statusor
  DEPS absl::strings)

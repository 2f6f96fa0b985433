skein_test(storage_test
  SOURCES
    log/frame_test.cc log/records_test.cc log/retained_room_test.cc log/tombstones_test.cc
    memory_retained_store_test.cc memory_session_store_test.cc
    rocksdb/checked_db_test.cc rocksdb/data_dir_test.cc
    rocksdb/payload_cache_test.cc rocksdb/entries_test.cc rocksdb/footprint_test.cc rocksdb/hung_disk_test.cc
    rocksdb/database_test.cc rocksdb/disk_space_test.cc rocksdb/frame_builder_test.cc rocksdb/inspect_test.cc rocksdb/interval_set_test.cc
    rocksdb/keys_test.cc rocksdb/logs_test.cc rocksdb/partition_states_test.cc rocksdb/patient_fs_test.cc rocksdb/payloads_test.cc
    rocksdb/backup_test.cc rocksdb/insert_hints_test.cc rocksdb/last_key_test.cc rocksdb/retained_node.cc
    rocksdb/retained_store_test.cc rocksdb/session_row_test.cc rocksdb/sorted_batch_test.cc rocksdb/staging_test.cc
    rocksdb/state_crash_test.cc rocksdb/state_node.cc rocksdb/store_node.cc rocksdb/store_test.cc rocksdb/wal_check_test.cc
    rocksdb/packed_keys_test.cc rocksdb/scrub_schedule_test.cc rocksdb/topic_index_test.cc
  DEPS skein::routing skein::storage_log skein::storage_memory skein::storage_tools absl::time)
set_tests_properties(storage_test PROPERTIES COST 100) # ctest begins with those that take longest

# By itself: it opens databases in forked processes, which would lack the threads that RocksDB has started before.
skein_test(storage_power_cut_test
  SOURCES rocksdb/power_cut_test.cc
  DEPS skein::storage_rocksdb skein_power_cut absl::strings)

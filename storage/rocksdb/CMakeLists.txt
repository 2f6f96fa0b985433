skein_library(storage_rocksdb UNIT adapters
  SOURCES
    body_uses.cc checked_db.cc checkpointer.cc committer.cc crc32c.cc database.cc disk_space.cc entries.cc frame_applier.cc
    frame_builder.cc interval_set.cc keys.cc partition_copy.cc partition_states.cc patient_fs.cc payload_cache.cc payload_store.cc
    packed_keys.cc
    payload_uses.cc queue_page.cc replay.cc retained_reader.cc retained_store.cc retained_value.cc session_page.cc session_row.cc
    session_row_codec.cc session_rows.cc session_store.cc shared_logs.cc sorted_batch.cc staged_record.cc staged_snapshots.cc staging.cc
    state_reader.cc store.cc sweeper.cc table_format.cc topic_index.cc wal_check.cc watched_fs.cc
  COLD_SOURCES backup.cc damage.cc data_dir.cc fatal.cc inspect.cc kept_note.cc read_only_db.cc rocks_log.cc scrubber.cc
    store_image.cc
  PUBLIC_DEPS skein::base skein::mqtt skein::replication skein::storage_proto RocksDB::rocksdb-shared absl::status
    absl::statusor absl::btree absl::flat_hash_map absl::flat_hash_set
  DEPS skein::routing skein::storage_log absl::strings)

# What only skeinmqctl does with a store.
skein_library(storage_tools
  COLD_SOURCES verify.cc verify_partition.cc verify_payloads.cc
  PUBLIC_DEPS skein::storage_rocksdb
  DEPS skein::routing skein::storage_log absl::strings)

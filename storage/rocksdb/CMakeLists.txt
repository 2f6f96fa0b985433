skein_library(storage_rocksdb
  SOURCES apply.cc backup.cc body_uses.cc checkpointer.cc committer.cc crc32c.cc damage.cc data_dir.cc database.cc
    database_inspection.cc disk_space.cc entries.cc fatal.cc frame_builder.cc inherited_outbox.cc inspect.cc interval_set.cc
    kept_note.cc keys.cc
    overlay_db.cc partition_copy.cc partition_states.cc patient_fs.cc payload_cache.cc payload_store.cc payload_uses.cc
    queue_page.cc replay.cc retained_reader.cc retained_store.cc
    retained_value.cc rocks_log.cc session_page.cc session_row.cc session_row_codec.cc session_rows.cc session_store.cc
    shared_logs.cc sorted_batch.cc staged_record.cc staged_snapshots.cc staging.cc state_reader.cc store.cc sweeper.cc verify.cc
    verify_partition.cc verify_payloads.cc wal_check.cc
  PUBLIC_DEPS skein::base skein::mqtt skein::replication skein::storage_proto RocksDB::rocksdb-shared absl::status
    absl::statusor absl::btree absl::flat_hash_map absl::flat_hash_set
  DEPS skein::routing skein::storage_log absl::strings)

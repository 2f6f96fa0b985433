skein_test(base_test
  SOURCES
    address_range_test.cc counter_test.cc json_reader_test.cc mask_url_test.cc recent_map_test.cc stats_test.cc
    ring_test.cc ticket_table_test.cc timer_wheel_test.cc typed_text_test.cc user_ledger_test.cc write_file_test.cc
  DEPS skein::base skein::json absl::flat_hash_map)

skein_test(admin_test
  SOURCES api_test.cc api_traces_test.cc http_abuse_test.cc http_server_test.cc static_files_test.cc token_test.cc
    ban_book_test.cc node_history_test.cc rebalance_plan_test.cc settling_test.cc slow_disks_test.cc
    codec_test.cc request_turns_test.cc token_files_test.cc
  DEPS skein::admin skein::admin_backend skein::broker_upgrade skein::storage_memory nlohmann_json::nlohmann_json)

add_subdirectory(metrics)

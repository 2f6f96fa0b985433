skein_test(admin_test
  SOURCES
    api_test.cc ban_book_test.cc clients_test.cc cluster_test.cc codec_test.cc definitions_test.cc http_abuse_test.cc http_server_test.cc
    messages_test.cc node_history_test.cc rebalance_plan_test.cc request_turns_test.cc settings_test.cc settling_test.cc
    slow_disks_test.cc static_files_test.cc stored_test.cc tenants_test.cc token_files_test.cc token_test.cc traces_test.cc users_test.cc
  DEPS skein::admin skein::admin_backend skein::broker_upgrade skein::storage_memory nlohmann_json::nlohmann_json)
target_compile_definitions(admin_test PRIVATE SKEIN_OPENAPI_FILE="${PROJECT_SOURCE_DIR}/docs/openapi.json")

add_subdirectory(metrics)

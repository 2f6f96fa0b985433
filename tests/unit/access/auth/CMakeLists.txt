skein_test(auth_test
  SOURCES
    access_rules_test.cc rule_index_test.cc backend_test.cc bans_test.cc certificate_authenticator_test.cc
    chain_conversation_test.cc chain_test.cc connection_rates_test.cc foreign_forms_test.cc login_watch_test.cc password_test.cc
    rule_forms_test.cc rules_file_test.cc scram_test.cc token_test.cc topic_answers_test.cc turn_queue_test.cc worker_pool_test.cc
    credential_history_test.cc server_pace_test.cc unfinished_clients_test.cc
  DEPS skein::auth absl::strings nlohmann_json::nlohmann_json OpenSSL::Crypto)

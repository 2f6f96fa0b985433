skein_library(auth UNIT config
  SOURCES access_rules.cc bans.cc connection_rates.cc rule_index.cc topic_answers.cc
  COLD_SOURCES
    credential_history.cc psk_authenticator.cc psk_file.cc service_accounts.cc
    acl_file.cc answer_cache.cc catalog_bans.cc certificate_authenticator.cc chain.cc claim_rules.cc fetcher.cc http_backend.cc
    key_source.cc password_check.cc password_file.cc password_hash.cc rule_text.cc rules_file.cc scram_conversation.cc scram_credential.cc
    scram_file.cc token.cc token_authenticator.cc token_keys.cc user_lines.cc vernemq_acl.cc worker_pool.cc yaml_document.cc
    emqx_rule.cc expiry.cc foreign_hashes.cc http_authority.cc http_dialect.cc ignored_fields.cc login_watch.cc unfinished_clients.cc
  PUBLIC_DEPS skein::base skein::catalog skein::mqtt absl::flat_hash_map absl::status absl::statusor
  DEPS
    absl::strings absl::time CURL::libcurl nlohmann_json::nlohmann_json OpenSSL::Crypto
    skein::entries_proto skein::json skein::routing Threads::Threads yaml-cpp ${ARGON2_LIBRARY} ${CRYPT_LIBRARY})

skein_library(auth
  SOURCES
    access_rules.cc answer_cache.cc bans.cc certificate_authenticator.cc chain.cc claim_rules.cc
    connection_rates.cc fetcher.cc http_backend.cc key_source.cc password_file.cc password_hash.cc
    rules_file.cc scram_conversation.cc scram_credential.cc scram_file.cc strict_json.cc token.cc
    token_authenticator.cc token_keys.cc user_lines.cc worker_pool.cc yaml_document.cc
    acl_file.cc catalog_bans.cc password_check.cc rule_text.cc
  PUBLIC_DEPS skein::base skein::catalog skein::mqtt absl::status absl::statusor
  DEPS
    absl::flat_hash_map absl::strings CURL::libcurl nlohmann_json::nlohmann_json OpenSSL::Crypto
    skein::entries_proto Threads::Threads yaml-cpp ${ARGON2_LIBRARY} ${CRYPT_LIBRARY})

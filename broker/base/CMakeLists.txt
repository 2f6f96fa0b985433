skein_library(base UNIT config
  SOURCES address_range.cc base64.cc large_payload.cc stats.cc strong_hash.cc timer_wheel.cc user_ledger.cc
  COLD_SOURCES mask_url.cc number_text.cc random.cc read_file.cc system_authorities.cc typed_text.cc write_file.cc
  PUBLIC_DEPS absl::core_headers absl::flat_hash_map absl::statusor Threads::Threads
  DEPS absl::int128 absl::strings OpenSSL::Crypto)

# Connectors read each payload with it.
skein_library(json UNIT adapters
  SOURCES json_reader.cc
  PUBLIC_DEPS absl::statusor nlohmann_json::nlohmann_json
  DEPS absl::strings)

skein_library(users UNIT adapters
  SOURCES compiled_rules.cc directory.cc ties.cc user.cc
  COLD_SOURCES authenticators.cc census.cc review.cc rotation.cc validators.cc
  PUBLIC_DEPS skein::auth skein::base skein::catalog skein::tenants absl::status absl::statusor
  DEPS skein::mqtt skein::users_proto absl::strings)

skein_library(user_json UNIT config
  COLD_SOURCES field_reader.cc user_json.cc
  PUBLIC_DEPS skein::users absl::status
  DEPS absl::strings nlohmann_json::nlohmann_json)

skein_library(rights UNIT config
  COLD_SOURCES rights.cc
  PUBLIC_DEPS skein::auth absl::statusor
  DEPS skein::base absl::status absl::strings)

add_subdirectory(import)

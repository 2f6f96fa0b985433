skein_library(users
  SOURCES authenticators.cc census.cc directory.cc user.cc validators.cc
  PUBLIC_DEPS skein::auth skein::base skein::catalog absl::status absl::statusor
  DEPS skein::mqtt skein::users_proto absl::strings)

skein_library(user_json COLD
  SOURCES user_json.cc
  PUBLIC_DEPS skein::users absl::status
  DEPS absl::strings nlohmann_json::nlohmann_json)

add_subdirectory(import)

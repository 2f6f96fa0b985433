file(GLOB_RECURSE TEMPORARY_GLOB CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
list(FILTER TEMPORARY_GLOB EXCLUDE REGEX "^none")
skein_library(admin_backend UNIT core
  COLD_SOURCES ${TEMPORARY_GLOB}
  PUBLIC_DEPS skein::admin skein::config skein::shard
  DEPS absl::strings absl::time nlohmann_json::nlohmann_json)

file(GLOB_RECURSE TEMPORARY_GLOB CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
list(FILTER TEMPORARY_GLOB EXCLUDE REGEX "^metrics/")
skein_test(admin_test
  SOURCES ${TEMPORARY_GLOB}
  DEPS skein::admin skein::admin_backend skein::broker_upgrade skein::storage_memory nlohmann_json::nlohmann_json)

add_subdirectory(metrics)

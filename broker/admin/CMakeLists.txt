file(GLOB_RECURSE TEMPORARY_GLOB CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
list(FILTER TEMPORARY_GLOB EXCLUDE REGEX "^(backend|dashboard|metrics)/")
# The OpenAPI document as a string. A raw string literal holds it as it is: JSON has no )SKEIN".
set(openapi "${PROJECT_SOURCE_DIR}/docs/openapi.json")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${openapi}")
file(READ "${openapi}" OPENAPI_TEXT)
file(CONFIGURE OUTPUT openapi.cc @ONLY CONTENT [[#include "broker/admin/openapi.h"

namespace skein::admin {
const std::string_view kOpenApi = R"SKEIN(@OPENAPI_TEXT@)SKEIN";
}  // namespace skein::admin
]])

skein_library(admin UNIT core
  COLD_SOURCES ${TEMPORARY_GLOB}
    "${CMAKE_CURRENT_BINARY_DIR}/openapi.cc"
  PUBLIC_DEPS skein::auth skein::base skein::catalog skein::mqtt skein::net skein::routing skein::shard_core skein::users
    absl::status absl::statusor
  DEPS skein::connectors_core skein::json skein::user_json absl::strings absl::time nlohmann_json::nlohmann_json OpenSSL::Crypto
    skein::config skein::definitions skein::logins skein::rights skein::user_import Threads::Threads ZLIB::ZLIB)

add_subdirectory(backend)
add_subdirectory(dashboard)
add_subdirectory(metrics)

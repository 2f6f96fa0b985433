file(GLOB_RECURSE TEMPORARY_GLOB CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.cc)
list(FILTER TEMPORARY_GLOB EXCLUDE REGEX "^main.cc")
skein_library(skeinmqctl_run
  COLD_SOURCES ${TEMPORARY_GLOB}
  PUBLIC_DEPS skein::admin skein::net_http
  DEPS
    CLI11::CLI11 nlohmann_json::nlohmann_json absl::status absl::statusor absl::str_format absl::strings skein::auth
    absl::time skein::cluster_coordinator skein::cluster_transition skein::commit skein::config skein::connectors skein::entries_proto
    skein::rights skein::routing skein::shard_core
    skein::mosquitto skein::session skein::storage_tools skein::user_import skein::user_json yaml-cpp OpenSSL::Crypto)

add_executable(skeinmqctl main.cc)
target_link_libraries(skeinmqctl PRIVATE skein_flags skein::skeinmqctl_run)
install(TARGETS skeinmqctl RUNTIME DESTINATION bin)

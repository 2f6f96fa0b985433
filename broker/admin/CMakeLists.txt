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
  COLD_SOURCES
    answers.cc api.cc api_clients.cc api_connectors.cc api_copies.cc api_messages.cc api_settings.cc api_traces.cc gate.cc gather.cc gzip.cc
    http_connection.cc http_server.cc http_text.cc publish_body.cc render.cc route_listing.cc router.cc static_files.cc
    subscription_json.cc token.cc token_claims.cc
    api_backups.cc api_rotations.cc api_user_import.cc api_users.cc user_batch.cc user_writer.cc
    api_problems.cc api_rules.cc api_status.cc api_tenants.cc api_topics.cc oidc.cc problem_json.cc settling.cc
    api_queues.cc queue_survey.cc
    cluster_survey.cc rebalance_plan.cc rebalancer.cc
    api_tenant_tokens.cc request_turns.cc slow_disks.cc token_files.cc
    api_definitions.cc definition_rollout.cc differences.cc
    "${CMAKE_CURRENT_BINARY_DIR}/openapi.cc"
  PUBLIC_DEPS skein::auth skein::base skein::catalog skein::mqtt skein::net skein::routing skein::shard_core skein::users
    absl::status absl::statusor
  DEPS skein::connectors_core skein::json skein::user_json absl::strings absl::time nlohmann_json::nlohmann_json OpenSSL::Crypto
    skein::config skein::definitions skein::logins skein::rights skein::user_import Threads::Threads ZLIB::ZLIB)

add_subdirectory(backend)
add_subdirectory(dashboard)
add_subdirectory(metrics)

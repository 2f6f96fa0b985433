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
    answers.cc api.cc gather.cc nodes.cc router.cc
    operations/codec.cc operations/openapi.cc operations/operation.cc
    # http
    http/http_server.cc http/http_connection.cc http/http_text.cc http/gzip.cc http/static_files.cc http/request_turns.cc
    # sign_in
    sign_in/gate.cc sign_in/oidc.cc sign_in/token.cc sign_in/token_claims.cc sign_in/token_files.cc
    # cluster
    cluster/cluster_survey.cc cluster/settling.cc cluster/slow_disks.cc cluster/rebalance_plan.cc cluster/rebalancer.cc
    cluster/api_status.cc cluster/api_copies.cc cluster/route_listing.cc cluster/render.cc cluster/differences.cc
    # clients
    clients/api_clients.cc clients/api_problems.cc clients/problem_json.cc clients/subscription_json.cc clients/subscriptions.cc
    # messages
    messages/api_messages.cc messages/api_topics.cc messages/publish_body.cc
    # traces
    traces/api_traces.cc
    # queues
    queues/api_queues.cc queues/queue_survey.cc
    # connectors
    connectors/api_connectors.cc connectors/api_rules.cc
    # definitions
    definitions/api_definitions.cc definitions/definition_rollout.cc
    # settings
    settings/api_settings.cc settings/api_backups.cc
    # users
    users/api_users.cc users/api_rotations.cc users/api_user_import.cc users/user_batch.cc users/user_writer.cc
    # tenants
    tenants/api_tenants.cc tenants/api_tenant_tokens.cc
    # generated
    "${CMAKE_CURRENT_BINARY_DIR}/openapi.cc"
  PUBLIC_DEPS skein::auth skein::base skein::catalog skein::mqtt skein::net skein::routing skein::shard_core skein::users
    absl::status absl::statusor
  DEPS skein::connectors_core skein::json skein::user_json absl::strings absl::time nlohmann_json::nlohmann_json OpenSSL::Crypto
    skein::config skein::definitions skein::logins skein::rights skein::user_import Threads::Threads ZLIB::ZLIB)

add_subdirectory(backend)
add_subdirectory(dashboard)
add_subdirectory(metrics)

skein_library(admin UNIT admin
  COLD_SOURCES
    answers.cc api.cc nodes.cc router.cc
    clients/clients.cc clients/events.cc clients/evidence.cc clients/last_seen.cc clients/outcomes.cc
    clients/problems.cc clients/subscriptions.cc
    cluster/cluster_status.cc cluster/cluster_survey.cc cluster/copies.cc cluster/differences.cc cluster/membership.cc cluster/node.cc
    cluster/node_status.cc cluster/placement.cc cluster/rebalance_plan.cc cluster/rebalancer.cc cluster/settling.cc cluster/slow_disks.cc
    connectors/connectors.cc connectors/sql_trials.cc
    definitions/definition_rollout.cc definitions/definitions.cc
    http/gzip.cc http/http_connection.cc http/http_server.cc http/http_text.cc http/request_turns.cc http/static_files.cc
    messages/live_messages.cc messages/payload_numbers.cc messages/payload_viewer.cc messages/publish.cc messages/publish_body.cc
    operations/codec.cc operations/openapi.cc operations/operation.cc operations/types.cc
    queues/job_pages.cc queues/job_sources.cc queues/queue_survey.cc queues/queues.cc
    settings/backups.cc settings/settings.cc
    sign_in/gate.cc sign_in/oidc.cc sign_in/token.cc sign_in/token_claims.cc sign_in/token_files.cc
    stored/dead_letters.cc stored/erasure.cc stored/message_walk.cc stored/pending.cc stored/retained.cc
    stored/series_builder.cc stored/session_queues.cc stored/session_source.cc stored/streams.cc
    tenants/cursor_seal.cc tenants/tenant_answers.cc tenants/tenant_gateway.cc tenants/tenant_routes.cc
    tenants/tenant_tokens.cc tenants/tenants.cc
    traces/explain.cc traces/traces.cc
    users/rotations.cc users/user_batch.cc users/user_import.cc users/user_values.cc users/user_writer.cc users/users.cc
  PUBLIC_DEPS skein::auth skein::base skein::catalog skein::mqtt skein::net skein::routing skein::shard_core skein::users
    absl::status absl::statusor
  DEPS skein::connectors_core skein::json skein::user_json absl::strings absl::time nlohmann_json::nlohmann_json OpenSSL::Crypto
    skein::config skein::definitions skein::logins skein::rights skein::user_import Threads::Threads ZLIB::ZLIB)

add_subdirectory(backend)
add_subdirectory(dashboard)
add_subdirectory(metrics)

# What a connector decides: no sockets, threads or clocks.
skein_library(connectors_core UNIT adapters
  SOURCES
    blame.cc bridge.cc bridge_routes.cc client.cc crossed_topics.cc dead_letters.cc flow.cc intake.cc line_protocol.cc local_sessions.cc
    message_json.cc pacer.cc placeholder.cc refused_tenants.cc refused_topics.cc retained_sync.cc sink.cc template.cc topic_pattern.cc
    decoded_payloads.cc replay_guard.cc republisher.cc rule.cc selection.cc
  COLD_SOURCES confidential.cc partial_write.cc remote_subscriptions.cc rule_graph.cc silent_refusals.cc spec.cc statement.cc
  PUBLIC_DEPS skein::base skein::json skein::mqtt absl::flat_hash_map absl::flat_hash_set absl::statusor nlohmann_json::nlohmann_json
    skein::payload skein::rules
  DEPS skein::routing absl::strings absl::time)

# Its thread and its adapters. The time goes into the libraries that they call.
skein_library(connectors UNIT adapters
  SOURCES io/connector.cc io/http_target.cc io/kafka_target.cc io/threaded_channel.cc io/workers.cc
  COLD_SOURCES
    io/kafka_client.cc io/kafka_source.cc io/postgres_connection.cc io/postgres_target.cc io/postgres_url.cc io/stream.cc
    io/tcp_link.cc
  PUBLIC_DEPS skein::connectors_core skein::net skein::net_http
  DEPS absl::strings absl::time OpenSSL::Crypto PostgreSQL::PostgreSQL Threads::Threads "${RDKAFKA_LIBRARY}")

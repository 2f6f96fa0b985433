// The operations about the nodes' health and figures, and about the API itself. Thread: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/shard/inspect/filling_queue.h"

namespace skein::ops {

struct Health {
  SKEIN_OBJECT(Health);
  SKEIN_FIELD(bool, ok);
  SKEIN_FIELD(Texts, reasons, "Why not; empty: it is.");
};

struct Live : Health {
  SKEIN_OBJECT(Live);
  SKEIN_INHERIT(Health);
  SKEIN_FIELD(bool, live);
};

struct Readiness : Health {
  SKEIN_OBJECT(Readiness);
  SKEIN_INHERIT(Health);
  SKEIN_FIELD(bool, ready);
  SKEIN_FIELD(bool, serving, "Clients are let in.");
  SKEIN_FIELD(bool, joined, "What the other nodes' clients subscribe to is known.");
  SKEIN_FIELD(bool, lease, "Acknowledgements are possible.");
  SKEIN_FIELD(bool, draining);
  SKEIN_FIELD(std::optional<std::string>, waiting,
              "What an operator has to do before the node can start.");
};

struct GetLiveness : Operation {
  SKEIN_OPERATION(GetLiveness, .method = "GET", .path = "/livez", .role = Role::kOpen,
                  .tag = "health", .summary = "Whether the process does its work",
                  .statuses = {{503, {}, &TypeOf<Live>}}, .at_once = true);
  using Answer = Live;
};

struct GetReadiness : Operation {
  SKEIN_OPERATION(GetReadiness, .method = "GET", .path = "/readyz", .role = Role::kOpen,
                  .tag = "health", .summary = "Whether clients may be sent here",
                  .statuses = {{503, {}, &TypeOf<Readiness>}}, .at_once = true);
  using Answer = Readiness;
};

struct GetStartup : Operation {
  SKEIN_OPERATION(GetStartup, .method = "GET", .path = "/startupz", .role = Role::kOpen,
                  .tag = "health", .summary = "Whether the node has begun to serve",
                  .statuses = {{503, {}, &TypeOf<Health>}}, .at_once = true);
  using Answer = Health;
};

struct GetMetrics : Operation {
  SKEIN_OPERATION(GetMetrics, .method = "GET", .path = "/metrics", .role = Role::kOpen,
                  .tag = "health",
                  .summary = "Metrics for Prometheus; admin.metrics sets who may read them",
                  .description =
                      "A customer's token sees no series of tenants. Once the admin API has made a "
                      "tenant's token, only an operator's token sees them.",
                  .statuses = {{404, "They are off."}}, .content_type = "text/plain");
  using Answer = Bytes;
};

// Replaces GetMetrics unless admin.metrics is open.
struct GetMetricsWithToken : GetMetrics {
  SKEIN_OPERATION(GetMetricsWithToken, .method = "GET", .path = GetMetrics::endpoint().path);
};

struct Latency {
  SKEIN_OBJECT(Latency, "Seconds, of the last ten seconds; null: nothing was measured.");
  SKEIN_FIELD(Nullable<double>, p50);
  SKEIN_FIELD(Nullable<double>, p99);
};

struct Latencies {
  SKEIN_OBJECT(Latencies);
  SKEIN_FIELD(Latency, publish_ack);
  SKEIN_FIELD(Latency, publish_deliver);
};

struct NodeFigures {
  SKEIN_OBJECT(NodeFigures, "What a node counted, at one moment.");
  SKEIN_FIELD(TimeMs, time, "Milliseconds since 1970.");
  SKEIN_FIELD(uint64_t, uptime_seconds);
  SKEIN_FIELD(uint64_t, connections);
  SKEIN_FIELD(uint64_t, sessions);
  SKEIN_FIELD(uint64_t, subscriptions);
  SKEIN_FIELD(uint64_t, retained_messages);
  SKEIN_FIELD(uint64_t, queued_messages, "Without dead letters.");
  SKEIN_FIELD(uint64_t, messages_in_total,
              "PUBLISH from clients since the node started; the other totals likewise.");
  SKEIN_FIELD(uint64_t, messages_out_total, "To clients, and to the targets of connectors.");
  SKEIN_FIELD(uint64_t, bytes_in_total);
  SKEIN_FIELD(uint64_t, bytes_out_total);
  SKEIN_FIELD(uint64_t, dropped_total);
  SKEIN_FIELD(uint64_t, lost_total,
              "Dropped or refused messages, without the reasons that a healthy broker has: "
              "no_subscriber, qos0_offline, expired and not_allowed.");
  SKEIN_FIELD(Map<uint64_t>, lost_by_reason, "The parts of `lost_total` that are above 0.");
  SKEIN_FIELD(uint64_t, no_subscriber_total);
  SKEIN_FIELD(double, cpu_seconds_total);
  SKEIN_FIELD(uint64_t, memory_bytes, "Resident.");
  SKEIN_FIELD(Latencies, latency);
};

struct DroppingClient {
  SKEIN_OBJECT(DroppingClient);
  SKEIN_FIELD(std::string, client_id);
  SKEIN_FIELD(std::string, limit, "The key below `limits.` that cost it the last one.");
  SKEIN_FIELD(uint64_t, dropped_messages);
};

struct FillingQueue {
  SKEIN_OBJECT(FillingQueue, "A queue that is full, nearly full, or will be full within a day.");
  SKEIN_FIELD(std::string, client_id, "Of its session.", {.holds = Holds::kClientId});
  SKEIN_FIELD(std::string, kind, "A rule is a connector.",
              {.one_of = shard::inspect::kQueueKindNames});
  SKEIN_FIELD(std::string, name, "The client id, or the name of the definition.");
  SKEIN_FIELD(Nullable<std::string>, username);
  SKEIN_FIELD(Nullable<Time>, offline_since, "null: it is connected, or has no client.");
  SKEIN_FIELD(uint64_t, queued_messages);
  SKEIN_FIELD(uint64_t, queued_bytes);
  SKEIN_FIELD(std::string, limit, "The setting that it reaches first.");
  SKEIN_FIELD(uint64_t, room, "Left below that limit: bytes, or messages if it counts those.");
  SKEIN_FIELD(bool, refusing, "It is full, and its publishers are refused.");
  SKEIN_FIELD(Nullable<uint64_t>, seconds_left,
              "At its recent growth. null: it is full, or does not grow.");
  SKEIN_FIELD(std::string, text, "For people, with the remedy. Its wording may change.");
};

struct ListenerUrl {
  SKEIN_OBJECT(ListenerUrl);
  SKEIN_FIELD(std::string, name);
  SKEIN_FIELD(std::string, url);
};

struct ListenerFigures : ListenerUrl {
  SKEIN_OBJECT(ListenerFigures);
  SKEIN_INHERIT(ListenerUrl);
  SKEIN_FIELD(uint64_t, connections);
};

struct NodeOverview : NodeFigures {
  SKEIN_OBJECT(NodeOverview);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(std::string, version);
  SKEIN_FIELD(NodeState, state);
  SKEIN_FIELD(size_t, linked, "Other nodes that it reaches.");
  SKEIN_INHERIT(NodeFigures);
  SKEIN_FIELD(uint64_t, routes, "Topic filters with subscriptions, on any node.");
  SKEIN_FIELD(size_t, partitions, "That it owns.");
  SKEIN_FIELD(uint64_t, outbox_messages);
  SKEIN_FIELD(bool, reload_refused,
              "The last reload found a mistake, or a change that needs a restart.");
  SKEIN_FIELD(std::vector<DroppingClient>, dropping_clients,
              "The five clients that have lost most messages to a bound, of those that lost some "
              "in the last five minutes.");
  SKEIN_FIELD(std::optional<std::vector<Undeclared>>, undeclared, "Absent if there are none.");
  // Release 5ea6ad70 lacks it.
  SKEIN_FIELD(std::optional<std::vector<FillingQueue>>, filling_queues,
              "Up to five queues that refuse, and the five that will be full first.");
  SKEIN_FIELD(std::vector<ListenerUrl>, websocket_listeners);
  SKEIN_FIELD(std::vector<ListenerFigures>, listeners);
  SKEIN_FIELD(Nullable<uint64_t>, disk_free_bytes, "Of the disk of data_dir; null: there is none.");
  SKEIN_FIELD(Nullable<uint64_t>, disk_size_bytes);
  SKEIN_FIELD(std::optional<std::vector<NodeFigures>>, history,
              "With history=true: of the last three minutes, one a second, the oldest first.");
};

struct Overview : FromAllNodes {
  SKEIN_OBJECT(Overview);
  SKEIN_FIELD(TimeMs, time, "Milliseconds since 1970.");
  SKEIN_FIELD(std::vector<NodeOverview>, nodes);
  SKEIN_INHERIT(FromAllNodes);
};

struct GetOverview : Operation {
  SKEIN_OPERATION(GetOverview, .method = "GET", .path = "/api/v1/overview", .tag = "cluster",
                  .summary = "Figures of all nodes");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(bool, history, "With the figures of the last minutes.");
  };
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<NodeOverview>, nodes, "One row.");
  };
  using Nodes = PartsOf<Part>;
  using Answer = Overview;
};

struct HistoryOfNode {
  SKEIN_OBJECT(HistoryOfNode);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(std::vector<NodeFigures>, history,
              "One a minute, of the last 24 hours or since the node started; the oldest first.");
};

struct History : FromAllNodes {
  SKEIN_OBJECT(History);
  SKEIN_FIELD(std::vector<HistoryOfNode>, nodes);
  SKEIN_INHERIT(FromAllNodes);
};

struct GetHistory : Operation {
  SKEIN_OPERATION(GetHistory, .method = "GET", .path = "/api/v1/history", .tag = "cluster",
                  .summary = "Figures of all nodes over the last day",
                  .description = "Kept in memory: a node that restarts begins anew.");
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<HistoryOfNode>, nodes, "One row.");
  };
  using Nodes = PartsOf<Part>;
  using Answer = History;
};

inline constexpr std::string_view kCallerRoles[] = {"read", "operate", "admin", "users"};

struct Caller {
  SKEIN_OBJECT(Caller);
  SKEIN_FIELD(std::string, name, "Of the token or certificate.");
  SKEIN_FIELD(std::string, role, "`users`: a token that may manage users only.",
              {.one_of = kCallerRoles});
  SKEIN_FIELD(Texts, allowed,
              "Each request that the caller may make, such as `DELETE /api/v1/bans`.");
  SKEIN_FIELD(std::optional<std::string>, tenant, "Only of a tenant's token.");
};

struct GetCaller : Operation {
  SKEIN_OPERATION(GetCaller, .method = "GET", .path = "/api/v1/whoami", .tag = "cluster",
                  .summary = "Who the caller is, and which requests it may make",
                  .description = "The dashboard shows only what is in `allowed`.",
                  .for_users = true);
  using Answer = Caller;
};

struct GetOpenapi : Operation {
  SKEIN_OPERATION(GetOpenapi, .method = "GET", .path = "/api/v1/openapi.json", .tag = "settings",
                  .summary = "This document");
  using Answer = Map<Any>;
};

}  // namespace skein::ops

// The operations about clients, their subscriptions and their events. Thread: values.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"
#include "broker/admin/operations/problems.h"
#include "broker/session/last_seen.h"
#include "broker/shard/inspect/client_scan.h"

namespace skein::ops {

struct OfClient {
  SKEIN_REQUEST(OfClient);
  SKEIN_FIELD(std::string, client_id, "Percent-encoded, a slash too.");
};

struct Subscription {
  SKEIN_OBJECT(Subscription);
  SKEIN_FIELD(std::string, filter, "As in SUBSCRIBE, with $share/NAME/.", {.holds = Holds::kTopic});
  SKEIN_FIELD(uint8_t, qos, "", kZeroToTwo);
  SKEIN_FIELD(bool, no_local);
  SKEIN_FIELD(bool, retain_as_published);
  SKEIN_FIELD(uint8_t, retain_handling, "", kZeroToTwo);
  SKEIN_FIELD(Nullable<uint32_t>, identifier);
  SKEIN_FIELD(Nullable<std::string>, share, "", {.holds = Holds::kGroup});
};

struct ClientSubscription : Subscription {
  SKEIN_OBJECT(ClientSubscription);
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(std::string, node, "The node of the session.");
  SKEIN_INHERIT(Subscription);
};

struct Subscriptions : Page, FromAllNodes {
  SKEIN_OBJECT(Subscriptions);
  SKEIN_FIELD(std::vector<ClientSubscription>, subscriptions);
  SKEIN_INHERIT(Page, FromAllNodes);
};

struct ListSubscriptions : Operation {
  SKEIN_OPERATION(ListSubscriptions, .method = "GET", .path = "/api/v1/subscriptions",
                  .tag = "clients", .summary = "Subscriptions with their clients");
  struct Parameters : PageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<std::string>, filter, "This very filter, as in SUBSCRIBE.");
    SKEIN_FIELD(std::optional<std::string>, client_id, "Of this client.");
    SKEIN_INHERIT(PageQuery);
    SKEIN_FIELD(std::optional<std::string>, tenant, "Only of this tenant's clients.");
  };
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<ClientSubscription>, subscriptions);
    SKEIN_FIELD(bool, more);
  };
  using Nodes = PartsOfOwners<Part>;
  using Answer = Subscriptions;
};

inline constexpr auto kLastSeenReasons = [] {
  std::array<std::string_view, kEndReasonNames.size() + 2> names;
  std::ranges::copy(std::array{session::kNodeLost, session::kReasonUnknown},
                    std::ranges::copy(kEndReasonNames, names.begin()).out);
  return names;
}();

struct LastSeen {
  SKEIN_OBJECT(LastSeen, "The last connection of an offline client. null: that is not known.");
  SKEIN_FIELD(Nullable<Time>, at, "Of its last packet; with `node_lost`, of its CONNECT.");
  SKEIN_FIELD(Nullable<Time>, connected_at);
  SKEIN_FIELD(Nullable<Time>, disconnected_at, "When the broker ended it, or noticed its end.");
  SKEIN_FIELD(Nullable<std::string>, node, "That it was connected to.");
  SKEIN_FIELD(Nullable<std::string>, listener);
  SKEIN_FIELD(Nullable<std::string>, address);
  SKEIN_FIELD(Nullable<std::string>, username);
  SKEIN_FIELD(std::string, reason, "", {.one_of = kLastSeenReasons});
  SKEIN_FIELD(Nullable<std::string>, detail, "The reason in words.");
};

inline constexpr auto kMqttVersions = std::to_array<std::string_view>({"3.1", "3.1.1", "5.0"});

struct Client {
  SKEIN_OBJECT(Client, "Traffic is that of the current connection, and null while it is offline.");
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<std::string>, node, "Where it is connected.");
  SKEIN_FIELD(Nullable<std::string>, owner, "The node of its session.");
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(Nullable<std::string>, listener);
  SKEIN_FIELD(std::string, protocol_version, "", {.one_of = kMqttVersions});
  SKEIN_FIELD(Nullable<std::string>, username);
  SKEIN_FIELD(Nullable<std::string>, address);
  SKEIN_FIELD(Nullable<Time>, connected_at);
  SKEIN_FIELD(bool, durable, "The session outlives the connection.");
  SKEIN_FIELD(uint32_t, session_expiry_seconds, "4294967295: never.");
  SKEIN_FIELD(uint32_t, keep_alive_seconds);
  SKEIN_FIELD(uint64_t, subscriptions, "How many.");
  SKEIN_FIELD(uint64_t, queued_messages, "That wait for it.");
  SKEIN_FIELD(uint64_t, queued_bytes);
  SKEIN_FIELD(
      Nullable<Time>, queued_since,
      "About when the oldest waiting message came; not before its node loaded the session.");
  SKEIN_FIELD(std::optional<bool>, queue_qos0, "QoS 0 messages are queued, too.");
  SKEIN_FIELD(uint64_t, inflight, "Sent and not acknowledged.");
  SKEIN_FIELD(std::optional<uint64_t>, dropped_messages,
              "That a bound of its queue has cost it, since its node loaded the session.");
  SKEIN_FIELD(std::optional<std::string>, worker_filter,
              "Only of a declared queue: its workers subscribe to this `$share/NAME/FROM`.",
              {.holds = Holds::kTopic});
  SKEIN_FIELD(std::optional<std::string>, tenant_worker_filter,
              "Only of a tenant's declared queue: the tenant's clients subscribe to this.");
  SKEIN_FIELD(Nullable<uint64_t>, messages_in, "PUBLISH packets from the client.");
  SKEIN_FIELD(Nullable<uint64_t>, messages_out, "PUBLISH packets to the client.");
  SKEIN_FIELD(Nullable<uint64_t>, bytes_in, "From the client.");
  SKEIN_FIELD(Nullable<uint64_t>, bytes_out, "To the client.");
  SKEIN_FIELD(Nullable<Time>, last_packet_at, "Of a connected client.");
  SKEIN_FIELD(Nullable<std::string>, last_topic,
              "That the access rules let this connection publish to; null where no rules apply.",
              {.holds = Holds::kTopic});
  SKEIN_FIELD(Nullable<LastSeen>, last_seen, "null while it is connected.");
};

inline constexpr std::string_view kAboutAddress =
    "An IP address, a CIDR range, or the beginning of an address. An offline client has its last "
    "address.";
inline constexpr std::string_view kAboutOfflineFor =
    "Only clients that have been offline for at least this long.";

struct Clients : Page, FromAllNodes {
  SKEIN_OBJECT(Clients);
  SKEIN_FIELD(std::vector<Client>, clients);
  SKEIN_INHERIT(Page, FromAllNodes);
};

struct ListClients : Operation {
  SKEIN_OPERATION(ListClients, .method = "GET", .path = "/api/v1/clients", .tag = "clients",
                  .summary = "Clients, connected or with a session",
                  .description =
                      "In the order of client ids, byte by byte. A page begins behind the last "
                      "client id of the one before, also when clients connected or left meanwhile.",
                  .statuses = {{404}});
  struct Parameters : PageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, prefix, "Of the client id.");
    SKEIN_FIELD(std::optional<std::string>, username, "Of this user.");
    SKEIN_FIELD(std::optional<std::string>, listener, "Connected by this listener.");
    SKEIN_FIELD(std::optional<bool>, connected, "Only those that are, or are not.");
    SKEIN_FIELD(std::optional<std::string>, node, "Connected to this node.");
    SKEIN_FIELD_OR(std::string, order, "client_id",
                   "All but client_id put the largest first, leave out the clients with 0, and "
                   "have no next page. traffic: messages in and out.",
                   {.one_of = shard::inspect::kClientOrderNames});
    SKEIN_INHERIT(PageQuery);
    SKEIN_FIELD(std::optional<std::string>, search, kAboutClientSearch);
    SKEIN_FIELD(std::optional<std::string>, address, kAboutAddress);
    SKEIN_FIELD(std::optional<uint32_t>, offline_for_seconds, kAboutOfflineFor, {.least = 1});
    SKEIN_FIELD(bool, by_last_connection, "`listener` and `node` also select offline clients.");
  };
  struct Part {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<Client>, clients);
    SKEIN_FIELD(bool, more);
  };
  using Nodes = PartsOfOwners<Part>;
  using Answer = Clients;
};

struct ClientDetail : Client {
  SKEIN_OBJECT(ClientDetail);
  SKEIN_INHERIT(Client);
  SKEIN_FIELD(std::vector<Subscription>, subscription_list,
              "The first 1000; GET /api/v1/subscriptions has them all.");
  SKEIN_FIELD(std::vector<Problem>, problems, kAboutProblems);
  SKEIN_FIELD(std::vector<CommandOutcome>, commands, kAboutCommands);
  SKEIN_FIELD(Texts, silent_nodes, "Nodes that did not answer.");
};

struct MissingClient {
  SKEIN_OBJECT(MissingClient, "No node that answers has a session of the client.");
  SKEIN_FIELD(std::string, error);
  // All but `error` are absent if the asked node itself cannot search.
  SKEIN_FIELD(std::optional<Nullable<std::string>>, username,
              "That the client last used or claimed.");
  SKEIN_FIELD(std::optional<std::vector<Problem>>, problems, kAboutProblems);
  SKEIN_FIELD(std::optional<std::vector<CommandOutcome>>, commands, kAboutCommands);
  SKEIN_FIELD(std::optional<Texts>, silent_nodes, "Nodes that did not answer.");
  SKEIN_FIELD(std::optional<LastSeen>, last_seen, "If a node remembers the client.");
};

struct GetClient : Operation {
  SKEIN_OPERATION(GetClient, .method = "GET", .path = "/api/v1/clients/{client_id}",
                  .tag = "clients", .summary = "One client, with its problems and subscriptions",
                  .statuses = {{404, {}, TypeOf<MissingClient>}, {503, {}, TypeOf<MissingClient>}});
  using Parameters = OfClient;
  struct Part : Client, WithEvidence {
    SKEIN_OBJECT(Part);
    SKEIN_INHERIT(Client, WithEvidence);
    SKEIN_FIELD(std::vector<Subscription>, subscription_list);
  };
  struct PartWithoutSession : MissingClient, WithEvidence {  // with 404
    SKEIN_OBJECT(PartWithoutSession);
    SKEIN_INHERIT(MissingClient, WithEvidence);
  };
  using Nodes = PartsOfOwners<Part>;
  using Answer = ClientDetail;
};

struct Disconnected {
  SKEIN_OBJECT(Disconnected);
  SKEIN_FIELD(bool, disconnected);
};

struct DisconnectClient : Operation {
  SKEIN_OPERATION(DisconnectClient, .method = "DELETE",
                  .path = "/api/v1/clients/{client_id}/connection", .role = Role::kOperate,
                  .tag = "clients", .summary = "End its connection",
                  .description =
                      "DISCONNECT 0x98. Its session stays as its expiry says, and it "
                      "may reconnect; a ban prevents that.",
                  .statuses = {{404}});
  using Parameters = OfClient;
  using Nodes = FirstThatHasIt;
  using Answer = Disconnected;
};

struct DeletedSession {
  SKEIN_OBJECT(DeletedSession);
  SKEIN_FIELD(bool, deleted);
};

struct DeleteSession : Operation {
  SKEIN_OPERATION(DeleteSession, .method = "DELETE", .path = "/api/v1/clients/{client_id}/session",
                  .role = Role::kAdmin, .tag = "clients", .summary = "End its session",
                  .description =
                      "Its subscriptions and queue are deleted; its connection, if there is one, "
                      "is ended before, and its will is published.",
                  .statuses = {{404}});
  using Parameters = OfClient;
  using Nodes = FirstThatHasIt;
  using Answer = DeletedSession;
};

struct SessionCounts {
  SKEIN_OBJECT(SessionCounts);
  SKEIN_FIELD(uint64_t, sessions);
  SKEIN_FIELD(uint64_t, messages, "In their queues. The jobs of a shared group stay in the group.");
  SKEIN_FIELD(uint64_t, bytes, "Of those messages.");
  SKEIN_FIELD(bool, more, "Ask again: one request works for about a second.");
};

struct DeletedSessions : SessionCounts, FromAllNodes {
  SKEIN_OBJECT(DeletedSessions);
  SKEIN_INHERIT(SessionCounts, FromAllNodes);
  SKEIN_FIELD(uint64_t, missed_partitions,
              "Not searched, because they were moving, or their node is among `silent_nodes`.");
};

// It has a path of its own, so that release 5ea6ad70 cannot take it for another request.
struct DeleteSessions : Operation {
  SKEIN_OPERATION(DeleteSessions, .method = "DELETE", .path = "/api/v1/sessions",
                  .role = Role::kAdmin, .tag = "clients",
                  .summary = "End the sessions of clients that have been offline for long",
                  .description =
                      "Their subscriptions and queues are deleted, and their waiting wills are "
                      "published. Connectors, declared queues and streams are never ended.");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(uint32_t, offline_for_seconds, kAboutOfflineFor, {.required = true, .least = 1});
    SKEIN_FIELD(std::optional<std::string>, prefix,
                "Of the client id. `$tenant/NAME:` selects a tenant's clients.");
    SKEIN_FIELD(std::optional<std::string>, username, "Of this user.");
    SKEIN_FIELD(std::optional<std::string>, search, kAboutClientSearch);
    SKEIN_FIELD(std::optional<std::string>, address, kAboutAddress);
    SKEIN_FIELD(bool, dry_run, "Only count them.");
  };
  struct Part : SessionCounts {
    SKEIN_OBJECT(Part);
    SKEIN_INHERIT(SessionCounts);
    SKEIN_FIELD(std::vector<uint32_t>, covered);  // partitions
  };
  using Nodes = PartsOf<Part>;
  using Answer = DeletedSessions;
};

struct Event {
  SKEIN_OBJECT(Event);
  SKEIN_FIELD(uint64_t, id, "Counts the events of its node.");
  SKEIN_FIELD(Nullable<Time>, time);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(std::string, kind, "", {.one_of = shard::kEventNames});
  SKEIN_FIELD(Nullable<std::string>, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<std::string>, username, "Of a refused client: that it claimed.");
  SKEIN_FIELD(Nullable<std::string>, listener);
  SKEIN_FIELD(Nullable<std::string>, address);
  SKEIN_FIELD(Nullable<std::string>, reason);
  SKEIN_FIELD(Nullable<std::string>, topic, "The topic or filter that was denied.");
  SKEIN_FIELD(Nullable<std::string>, rule, "The access rule or the limit that decided.");
};

struct Events : FromAllNodes {
  SKEIN_OBJECT(Events);
  SKEIN_FIELD(std::vector<Event>, events);
  SKEIN_FIELD(std::optional<std::vector<Problem>>, problems, "Only with `client_id`: its own.");
  SKEIN_FIELD(std::string, last, "What to give as `after` the next time.");
  SKEIN_INHERIT(FromAllNodes);
};

struct ListEvents : Operation {
  SKEIN_OPERATION(
      ListEvents, .method = "GET", .path = "/api/v1/events", .tag = "clients",
      .summary = "Connects, disconnects, refused logins, denials and drops",
      .description =
          "Each node keeps the last 1000 events of each of its shards. With `kind`, "
          "`client_id` or `username` the answer also has the newest event of each "
          "problem of a client. A denial or drop that repeats gives one event in 10 s.");
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, after, "`last` of an answer; empty: the newest.");
    SKEIN_FIELD(std::optional<std::string>, kind, "Only these.", {.one_of = shard::kEventNames});
    SKEIN_FIELD(std::optional<std::string>, client_id, "Only this client's.");
    SKEIN_FIELD(std::optional<std::string>, username, "Only this user's.");
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Events.", {.least = 1, .most = kMostRows});
    SKEIN_FIELD(std::optional<std::string>, tenant, "Only of this tenant's clients.");
  };
  struct Part : WithEvidence {
    SKEIN_OBJECT(Part);
    SKEIN_FIELD(std::vector<Event>, events);
    SKEIN_FIELD(uint64_t, last);
    SKEIN_INHERIT(WithEvidence);
  };
  using Nodes = PartsOf<Part>;
  using Answer = Events;
};

}  // namespace skein::ops

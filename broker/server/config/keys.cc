// See keys.h: the table.
#include "broker/server/config/keys.h"
#include "broker/base/cluster_version.h"

#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/limit_keys.h"
#include "broker/server/config/listener_url.h"
#include "broker/server/config/record_lists.h"

namespace skein::config {
namespace {

bool IsTenantsRoot(std::string_view text) {
  return text.empty() || tenants::IsPath(text);
}

constexpr std::string_view kLevels[] = {"trace", "debug", "info", "warn", "error"};
constexpr std::string_view kAclFormats[] = {"mosquitto", "vernemq"};
constexpr std::string_view kFormats[] = {"text", "json"};
constexpr std::string_view kDurabilities[] = {"fsync", "os", "memory"};
constexpr std::string_view kMetricsAccess[] = {"open", "token", "off"};
constexpr std::string_view kRebalanceModes[] = {"off", "auto"};

constexpr std::string_view kPath = "a path, or empty";
constexpr std::string_view kAddress = "ADDR:PORT, or empty";
constexpr std::string_view kPeers =
    "NODE=HOST:PORT,NODE=HOST:PORT,..., each node once; mq-{0..2}=mq-{0..2}.mq:7883 are three";
constexpr std::string_view kRoles =
    "NAME=ROLE,... or a map, each name once, with read, operate or admin; or empty; "
    "\"CN=a,OU=b\"=read has a name with a comma";
constexpr std::string_view kStrategies =
    "NAME=STRATEGY,NAME=STRATEGY,..., each name once, or empty";
constexpr std::string_view kUrls =
    "listeners as tcp://HOST:PORT, tls://, ws://, wss://, http:// or https://";
constexpr std::string_view kMaps = "a list of maps, in a file";
constexpr std::string_view kEndpoints =
    "http://HOST:PORT or https://HOST:PORT, separated by commas, all with the same scheme";

bool IsNameOrEmpty(std::string_view text) {
  return text.empty() || IsNodeId(text);
}

// [MQTT-4.8.2-2]
bool IsShareName(std::string_view name) {
  return name.find_first_of("/+#") == name.npos;
}

constexpr Field kKeys[] = {
    Text<&Config::node_id>("node.id", kNodeIdAllowed,
                           "Name of this node: stable over restarts, unique in a cluster. "
                           "With a coordinator it has to be given.",
                           IsNodeId),
    Text<&Config::node_zone>("node.zone", kNodeIdAllowed,
                             "Zone or rack of this node: the copies of a session are in different "
                             "ones where that is possible.",
                             IsNameOrEmpty),
    Text<&Config::node_machine>(
        "node.machine", "1..253 of A-Z a-z 0-9 . _ -",
        "Machine that this node runs on: copies that cannot be in different zones are on different "
        "machines. It counts when all nodes have it.",
        IsMachineName),
    Text<&Config::data_dir>(
        "data_dir", kPath,
        "Folder for what outlives the process: durable sessions, their queues, retained messages. "
        "Required with a configuration file. Empty: all is kept in memory and lost with the "
        "process."),
    Word<&Config::durability>(
        "storage.durability", kDurabilities,
        "What an acknowledgement means: on the disk; in the operating system (survives the "
        "process, not a power cut); in memory (survives a clean stop only)."),
    Number<&Limits::ack_wait_ms>(
        "storage.ack_wait", Unit::kMilliseconds, {0, 100},
        "How long a message's write, and its publisher, wait for the PUBACK of a subscriber that "
        "answers so fast; under load up to 16 times as long. 0: no message's write waits."),
    Number<&Config::storage_reserve_bytes>(
        "storage.reserve_bytes", Unit::kBytes, {0, kTiB},
        "Free space on the disk below which new durable work is refused with 0x97: at least 16 "
        "times storage.write_buffer_bytes, at most a tenth of the disk."),
    Number<&Config::storage_block_cache_bytes>("storage.block_cache_bytes", Unit::kBytes, {0, kTiB},
                                               "Memory for blocks read from the disk."),
    Number<&Config::storage_write_buffer_bytes>(
        "storage.write_buffer_bytes", Unit::kBytes, {kMiB, kTiB},
        "Memory for what was written and is not yet in sorted files."),
    Number<&Config::storage_checkpoint_bytes>("storage.checkpoint_bytes", Unit::kBytes,
                                              {kMiB, kTiB},
                                              "Log written between two checkpoints; a start after "
                                              "a crash reads at most about twice as much."),
    Number<&Config::shards>("shards", Unit::kCount, {0, 256},
                            "Event loop threads; 0 is one for each core that it may use."),
    Text<&Config::cluster_peers>(
        "cluster.peers", kPeers,
        "All nodes of the cluster, this one among them, with the addresses where they listen for "
        "each other; the same on each. Names are resolved anew for each link. Empty: this node is "
        "alone."),
    Text<&Config::cluster_listen>("cluster.listen", kAddress,
                                  "Where to listen for the other nodes."),
    Text<&Config::cluster_name>("cluster.name", kNodeIdAllowed,
                                "Nodes of another cluster are refused.", IsNodeId),
    Text<&Config::cluster_ca_file>("cluster.ca_file", kPath,
                                   "PEM: the authority of the nodes' certificates. With the next "
                                   "two: nodes authenticate each other."),
    Text<&Config::cluster_cert_file>("cluster.cert_file", kPath,
                                     "PEM: this node's certificate; a DNS name in it is its "
                                     "node.id. A reload takes renewed files."),
    Text<&Config::cluster_key_file>("cluster.key_file", kPath, "PEM: its key."),
    Flag<&Config::cluster_insecure>("cluster.insecure",
                                    "Allows a cluster port without certificates on an address that "
                                    "other machines reach. Each of them can then act as a node."),
    Flag<&Config::cluster_lose_sessions>(
        "cluster.lose_sessions",
        "Start although a changed node.id, cluster.peers or coordinator strands sessions, and end "
        "those sessions. Set it for one start only."),
    Number<&Config::cluster_join_timeout_ms>(
        "cluster.join_timeout_ms", Unit::kMilliseconds, {0, 3'600'000},
        "How long a starting node waits for the others before "
        "it serves clients; with a coordinator it "
        "waits for the live ones, however long it takes. It "
        "always waits for the routes that a linked node sends."),
    Number<&Config::cluster_digest_interval_ms>(
        "cluster.digest_interval_ms", Unit::kMilliseconds, {0, 3'600'000},
        "How often nodes compare what they know of each other's subscriptions and of retained "
        "messages, and repair it; 0: retained messages when a link comes up, else never."),
    Text<&Config::cluster_etcd>("cluster.etcd", kEndpoints,
                                "Endpoints of etcd, which keeps the members and what each owns, so "
                                "that nodes can be added and removed. Instead of cluster.peers.",
                                AreEndpoints),
    Text<&Config::cluster_kubernetes>(
        "cluster.kubernetes", kNodeIdAllowed,
        "Name of a Lease in the pod's namespace that does the same. Instead of cluster.etcd.",
        IsNameOrEmpty),
    Text<&Config::cluster_kubernetes_account>(
        "cluster.kubernetes_account", kPath,
        "Folder with token, ca.crt and namespace of the service account."),
    Text<&Config::cluster_kubernetes_statefulset>(
        "cluster.kubernetes_statefulset", kNodeIdAllowed,
        "The StatefulSet that this node is a pod of, with either coordinator. A pod that is scaled "
        "away then leaves the cluster permanently.",
        IsNameOrEmpty),
    Text<&Config::cluster_seeds>(
        "cluster.seeds", "HOST:PORT, separated by commas",
        "Cluster ports of the other nodes, with a coordinator; a name stands for all its "
        "addresses. "
        "While one of them listens, a node that finds no state waits, and forms no second cluster.",
        AreAddresses),
    Text<&Config::cluster_advertise>(
        "cluster.advertise", kAddress,
        "Where the other nodes reach this one, with a coordinator; empty: cluster.listen."),
    Text<&Config::cluster_etcd_user>("cluster.etcd_user", kNodeIdAllowed,
                                     "User of etcd; empty: no log-in.", IsNameOrEmpty),
    Text<&Config::cluster_etcd_password_file>("cluster.etcd_password_file", kPath,
                                              "File with the user's password."),
    Text<&Config::cluster_etcd_ca_file>(
        "cluster.etcd_ca_file", kPath,
        "PEM: the authority of etcd's certificates; empty: those that the system trusts."),
    Text<&Config::cluster_etcd_cert_file>(
        "cluster.etcd_cert_file", kPath,
        "PEM: this node's certificate for etcd. A reload takes renewed files."),
    Text<&Config::cluster_etcd_key_file>("cluster.etcd_key_file", kPath, "PEM: its key."),
    Number<&Config::cluster_lease_seconds>(
        "cluster.lease_seconds", Unit::kCount, {3, 600},
        "How long after a node was last heard SUBACK waits for it, though it was evicted."),
    Number<&Config::cluster_evict_after>(
        "cluster.evict_after", Unit::kSeconds, {2, 600},
        "With a coordinator: a node that is silent for so long is evicted. The times after which a "
        "node with a broken link or a slow disk steps aside follow from it."),
    Number<&Config::cluster_copies>(
        "cluster.copies", Unit::kCount, {0, 5},
        "On how many nodes each durable session is kept, with a coordinator. Where there are fewer "
        "nodes, on all. 0: the cluster keeps its number, and a new cluster has 3."),
    Number<&Config::cluster_min_copies>("cluster.min_copies", Unit::kCount, {1, 5},
                                        "Nothing is acknowledged that is on fewer nodes: "
                                        "publishers and durable clients are refused instead."),
    Number<&Config::cluster_replace_after>(
        "cluster.replace_after", Unit::kSeconds, {0, 31'536'000},
        "After so long without a node its copies are made again on others."),
    Number<&Config::cluster_version>(
        "cluster.version", Unit::kCount, {0, kNewestClusterVersion},
        "The cluster version rises to this once all members support it. It never falls, and is "
        "at least 5. 0: only `skeinmqctl cluster finalize` raises it."),
    Number<&Config::cluster_drain_timeout_ms>(
        "cluster.drain_timeout_ms", Unit::kMilliseconds, {0, 3'600'000},
        "How long a node that stops may take to hand its sessions and clients over."),
    Number<&Config::cluster_grace_period>(
        "cluster.grace_period", Unit::kSeconds, {0, 86'400},
        "How long after SIGTERM the process is killed. A node with the only copy of a partition, "
        "or "
        "one that leaves, drains until 5 s before that. 0: only cluster.drain_timeout_ms counts."),
    Number<&Config::cluster_drain_rate>(
        "cluster.drain_rate", Unit::kCount, {0, 1'000'000},
        "Clients a second that a node disconnects when it drains or sessions move. A drain goes "
        "faster if it would take over half of cluster.drain_timeout_ms. 0: no limit."),
    Flag<&Config::cluster_keep_connections>(
        "cluster.keep_connections",
        "A durable client with no message in flight keeps its connection when its session moves "
        "from this node to another by plan."),
    Number<&Config::cluster_move_wait_ms>(
        "cluster.move_wait_ms", Unit::kMilliseconds, {0, 60'000},
        "How long a planned move waits for a client to acknowledge its messages in flight, or for "
        "an HTTP request to finish. 0: it does not wait."),
    Number<&Config::cluster_hold_wills_ms>(
        "cluster.hold_wills_ms", Unit::kMilliseconds, {0, 600'000},
        "How long the will of a client waits that a drain or a rebalance has disconnected. It is "
        "dropped if the client id returns, which departs from MQTT. 0: it does not wait."),
    Word<&Config::cluster_rebalance>("cluster.rebalance", kRebalanceModes,
                                     "With `auto` on all nodes, the cluster disconnects clients of "
                                     "the fullest nodes until all nodes have about as many."),
    Word<&Config::log_level>("log.level", kLevels, "Least important level that is logged.")
        .Reloads(),
    Word<&Config::log_format>("log.format", kFormats, "Log lines for people or for machines."),
    Text<&Config::admin_listen>("admin.listen", kAddress,
                                "Address of the admin API and the dashboard. Empty: none. Off the "
                                "loopback it needs a token or client certificates."),
    Text<&Config::admin_token_file>(
        "admin.token_file", kPath,
        "File whose first line is a token that may do everything. It is read at each request.")
        .Reloads(),
    Records("admin.tokens", kMaps, &kAdminTokens, "Tokens with less rights, see below.").Reloads(),
    Flag<&Config::admin_definitions>(
        "admin.definitions",
        "Whether this node's admin API changes definitions, such as connectors and queues.")
        .Reloads(),
    Word<&Config::metrics>("admin.metrics", kMetricsAccess,
                           "Access to /metrics: without a token, with one, or off."),
    Flag<&Config::admin_allow_plaintext>(
        "admin.allow_plaintext",
        "The network protects the admin API: no warning that it has no TLS."),
    Text<&Config::admin_forwarded_from>(
        "admin.forwarded_from", "addresses and ranges, 192.0.2.0/24",
        "HTTP proxies whose X-Forwarded-For says where a request comes from, for the log.",
        AreRanges),
    Text<&Config::admin_base_path>("admin.base_path",
                                   "a path such as /mq that the node does not use itself, or empty",
                                   "The API and the dashboard also answer below this path, for a "
                                   "proxy that does not remove it.",
                                   IsBasePath),
    Text<&Config::admin_tls_cert_file>(
        "admin.tls.cert_file", kPath,
        "PEM: the certificate of the admin API, which then speaks HTTPS only."),
    Text<&Config::admin_tls_key_file>("admin.tls.key_file", kPath, "PEM: its key."),
    Text<&Config::admin_tls_client_ca_file>(
        "admin.tls.client_ca_file", kPath,
        "PEM: the authority of operators' certificates. Requests with one need no token."),
    Text<&Config::admin_client_roles>(
        "admin.tls.client_roles", kRoles,
        "What operators may do, by the common name of their certificate; other names have "
        "no role. A reload lowers and removes roles.")
        .Of(kAdminRoles),
    Text<&Config::oidc_issuer>("admin.oidc.issuer", "https://...",
                               "The provider of operators, exactly as in its tokens.")
        .Reloads(),
    Text<&Config::oidc_audience>("admin.oidc.audience", "a text",
                                 "What `aud` must be or hold; not that of devices.")
        .Reloads(),
    Text<&Config::oidc_roles>("admin.oidc.roles", kRoles,
                              "Roles by the values of roles_claim; the highest counts.")
        .Of(kAdminRoles)
        .Reloads(),
    Text<&Config::oidc_roles_claim>("admin.oidc.roles_claim", "a claim, or a path with dots",
                                    "The claim with an operator's groups.", IsGiven)
        .Reloads(),
    Text<&Config::oidc_name_claim>("admin.oidc.name_claim", "a claim",
                                   "The operator's name in the log; `sub` if a token lacks it.")
        .Reloads(),
    Text<&Config::oidc_client_id>("admin.oidc.client_id", "a text",
                                  "The dashboard's public client. Empty: it asks only for tokens.")
        .Reloads(),
    Text<&Config::oidc_scope>("admin.oidc.scope", "words with blanks between them",
                              "The scopes that the dashboard asks for.", IsGiven)
        .Reloads(),
    Text<&Config::oidc_ca_file>("admin.oidc.ca_file", kPath,
                                "PEM: the issuer's authorities. Empty: the system's.")
        .Reloads(),
    Text<&Config::backup_directory>(
        "backup.directory", kPath,
        "Folder, on the file system of data_dir to be quick, where "
        "backups that operators ask for are made. Empty: only `skeinmqctl backup --to` works."),
    Number<&Config::sys_interval>(
        "sys.interval", Unit::kSeconds, {0, 86'400},
        "How often the broker publishes its figures below $SYS. 0: never."),
    Flag<&Config::sys_client_events>("sys.client_events",
                                     "Whether connects and disconnects of clients are published "
                                     "below $SYS, on all nodes. Each costs a publish."),
    Flag<&Config::presence_events>(
        "presence.events",
        "Whether one QoS 1 event for each client that connects, disconnects or loses its session "
        "is published below $events/clients. The same on all nodes.")
        .Reloads(),
    Text<&Config::definitions_file>(
        "definitions_file", kPath,
        "A file with more definitions. It also takes bans, log.level, and the limits and keys of "
        "security that reload. Its lists are added to those here, and its other keys override the "
        "main file.")
        .Reloads(),
    Flag<&Config::definitions_trusted>(
        "definitions_trusted",
        "Whether definitions_file takes all other keys that reload, so that its authors decide who "
        "may log in and administer. Its `listeners` replace those here, and may differ from them "
        "only in what reloads.")
        .Reloads(),
    Records("targets", kMaps, &kTargets,
            "Addresses and credentials that connectors can name, see below.")
        .Reloads(),
    Records("receipts", kMaps, &kReceipts,
            "Topics whose messages get receipts, see below. The same on all nodes.")
        .Reloads(),
    Records("connectors", kMaps, &kConnectors,
            "Bridges, webhooks, Kafka and PostgreSQL, see below. The same on all nodes.")
        .Reloads(),
    Text<&Config::secrets_dir>(
        "secrets_dir", "a path",
        "The folder with a file NAME for each `${secret:NAME}` of connectors and authenticators.")
        .Reloads(),
    Records("listeners", kUrls, &kListeners, "Where clients connect, see below."),
    Records("authentication", kMaps, &kAuthenticators, "Authenticators, see below.").Reloads(),
    Text<&Config::user_secrets_file>(
        "user_secrets.file", kPath,
        "In a pod: lines `USER SECRET KEY`. The node reads these Secrets from the API every 30 s, "
        "as `cluster.kubernetes_account`."),
    Text<&Config::user_secrets_dir>(
        "user_secrets.dir", kPath,
        "An empty folder, where it keeps them for a `password_file` authenticator."),
    Text<&Config::authorization_file>(
        "authorization.file", kPath,
        "File with access rules. Without it, and without authentication, everything is allowed.")
        .Reloads(),
    Word<&Config::acl_format>("authorization.acl_format", kAclFormats,
                              "The broker whose meaning a rule file has, unless it is YAML.")
        .Reloads(),
    Flag<&Config::allow_without_rules>(
        "authorization.allow_without_rules",
        "Whether clients may do everything when authentication is configured and there is no file "
        "with rules. Else they may do nothing. It never covers built-in users.")
        .Reloads(),
    Records("bans", kMaps, &kBans, "Clients that may not connect, see below.").Reloads(),
    Records("stamps", kMaps, &kStamps,
            "Topics whose messages say who published them and when, see below.")
        .Reloads(),
    Records("checks", kMaps, &kChecks,
            "Conditions that the messages of some topics must meet, see below.")
        .Reloads(),
    Records("formats", kMaps, &kPayloadFormats,
            "Topics whose payloads are Protobuf, CBOR, MessagePack or Sparkplug B, see below.")
        .Reloads(),
    Records("topic_limits", kMaps, &kTopicLimits,
            "How much clients may publish to some topics, see below.")
        .Reloads(),
    Records("topic_metrics", kMaps, &kTopicMetrics,
            "Up to 100 topic filters whose messages and bytes have metrics, see below.")
        .Reloads(),
    Records(
        "queues", kMaps, &kDeclaredQueues,
        "Work queues, which keep jobs even without a worker; the same on every node. See below.")
        .Reloads(),
    Records("streams", kMaps, &kStreams,
            "Streams, which keep the past of some topics; the same on every node. See below.")
        .Reloads(),
    Records("queue_rules", kMaps, &kQueueRules,
            "Bounds of the queues of some users or clients, see below. The first rule that matches "
            "a session applies.")
        .Reloads(),
    Records("auto_subscribe", kMaps, &kAutoSubscriptions,
            "Subscriptions that the broker makes for a client when it connects, see below. All "
            "entries that match apply.")
        .Reloads(),
    Text<&Config::initial_users_file>("initial_users_file", kPath,
                                      "Built-in users that a new cluster imports once."),
    Flag<&Config::require_client_id>(
        "security.require_client_id",
        "A client with an empty client id is not given one, but CONNACK 0x85.")
        .Reloads(),
    Flag<&Config::user_name_is_client_id>(
        "security.user_name_is_client_id",
        "A client whose user name is proven must have it as its client id. Else: CONNACK 0x85.")
        .Reloads(),
    Flag<&Config::session_keeps_user>("security.session_keeps_user",
                                      "A session belongs to its authenticated user: another user "
                                      "with its client id gets CONNACK 0x85.")
        .Reloads(),
    Number<&Config::flapping_connects>(
        "security.flapping_connects", Unit::kCount, {0, 1'000'000},
        "A client id that connects more often than this within security.flapping_window is banned "
        "for security.flapping_ban. 0: none is.")
        .Reloads(),
    Number<&Config::flapping_window>("security.flapping_window", Unit::kSeconds, {1, 86'400},
                                     "See security.flapping_connects.")
        .Reloads(),
    Number<&Config::flapping_ban>("security.flapping_ban", Unit::kSeconds, {1, 31'536'000},
                                  "See security.flapping_connects.")
        .Reloads(),
    Number<&Config::worker_threads>(
        "security.worker_threads", Unit::kCount, {1, 256},
        "Threads that hash the passwords of one tenant; one more serves the others."),
    Number<&Config::worker_queue>(
        "security.worker_queue", Unit::kCount, {1, 1'000'000},
        "Logins that wait for them, tenants and sources in turn. More: the "
        "one with the most loses one, CONNACK 0x89."),
    Flag<&Config::reload_watch>("reload.watch",
                                "Whether a change of the configuration or of a file that it names "
                                "takes effect by itself; SIGHUP does it in any case."),
    Word<&Config::share_strategy>(
        "shared_subscriptions.strategy", shard::kShareStrategyNames,
        "Which member of a shared group gets a message (docs/work-queues.md); same on every node."),
    Text<&Config::share_groups>("shared_subscriptions.groups", kStrategies,
                                "Groups, by share name, with a strategy of their own.", IsShareName)
        .Of(shard::kShareStrategyNames),
    Number<&Config::share_qos0_after>(
        "shared_subscriptions.qos0_after", Unit::kSeconds, {0, UINT32_MAX},
        "When no member of a shared group with QoS 1 or 2 has been connected for so long, members "
        "with QoS 0 get its new messages. Not for declared queues; the same on every node.")
        .OrUnlimited(),
    Flag<&Config::queue_prefix>("shared_subscriptions.queue_prefix",
                                "A subscription to `$queue/FILTER` means `$share/$queue/FILTER`. "
                                "false: it is a plain filter, unless it names a declared queue."),
    Text<&Config::tenants_root>("tenants.root",
                                "empty, or up to 64 of A-Z a-z 0-9 . _ - and / between levels",
                                "A tenant's topics are below ROOT/NAME/; the same on every node. "
                                "Empty: below NAME/, and only listeners name tenants.",
                                IsTenantsRoot),
    Text<&Config::tenants_file>("tenants.file", kPath,
                                "A file with only `tenants.list`, which replaces the list here.")
        .Reloads(),
    Records("tenants.list", kMaps, &kTenantList,
            "Tenants beside those of `skeinmqctl tenants`; the same on every node. See below.")
        .Reloads(),
};

}  // namespace

std::span<const Key> Keys() {
  static const std::vector<Key>* const all = [] {
    auto* const keys = new std::vector<Key>(std::begin(kKeys), std::end(kKeys));
    keys->insert(keys->end(), LimitKeys().begin(), LimitKeys().end());
    return keys;
  }();
  return *all;
}

Config DefaultConfig() {
  Config config;
  config.listeners.push_back(FinishListener({}));
  return config;
}

}  // namespace skein::config
